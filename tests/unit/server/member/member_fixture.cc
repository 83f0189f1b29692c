#include "tests/unit/server/member/member_fixture.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>

#include "absl/strings/str_cat.h"
#include "base/string_view.h"

namespace keel::server {
namespace {

sockaddr_in Loopback(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

}  // namespace

Config OneMember(const std::string& dir) {
  Config config;
  config.name = "n1";
  config.data_dir = dir + "/n1";
  config.listen_client_urls = {Url{.host = "127.0.0.1", .port = FreePort()}};
  config.advertise_client_urls = config.listen_client_urls;
  config.listen_peer_urls = {Url{.host = "127.0.0.1", .port = FreePort()}};
  config.initial_advertise_peer_urls = config.listen_peer_urls;
  config.initial_cluster = {{.name = "n1", .peer_urls = config.listen_peer_urls}};
  config.heartbeat_ms = 20;
  config.election_ms = 100;
  return config;
}

absl::StatusOr<std::unique_ptr<Server>> StartServer(Config config) {
  return Server::Start(std::move(config), [](const absl::Status& status) { ADD_FAILURE() << "fatal: " << status; });
}

HttpAnswer HttpCall(const Url& url, std::string_view method, std::string_view target) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  const sockaddr_in address = Loopback(url.port);
  std::string text;
  if (connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) {
    const std::string request =
        absl::StrCat(ToAbsl(method), " ", ToAbsl(target), " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    if (send(fd, request.data(), request.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(request.size())) {
      char chunk[16384];
      ssize_t n;
      while ((n = recv(fd, chunk, sizeof chunk, 0)) > 0) text.append(chunk, static_cast<size_t>(n));
    }
  }
  close(fd);
  HttpAnswer answer;
  std::sscanf(text.c_str(), "HTTP/1.1 %d", &answer.status);
  const size_t end = text.find("\r\n\r\n");
  if (end == std::string::npos) return answer;
  answer.headers = text.substr(0, end + 2);
  answer.body = text.substr(end + 4);
  return answer;
}

}  // namespace keel::server
