#include "tools/keelctl/config/config_tree.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <sstream>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "records/release/file_modes.h"
#include "records/release/file_rules.h"

namespace keel::ctl {
namespace {

namespace fs = std::filesystem;

// Each copy lists its files under a name that no release may use.
constexpr const char* kNamesFile = release::kCopiesFolder;

absl::Status CatchFileErrors(const std::function<absl::Status()>& work) {
  try {
    return work();
  } catch (const fs::filesystem_error& error) {
    const fs::path& path = error.path2().empty() ? error.path1() : error.path2();
    return absl::UnavailableError(absl::StrCat("cannot write ", path.string(), ": ", error.code().message()));
  }
}

[[noreturn]] void ThrowFileError(const fs::path& path) {
  const std::error_code code(errno, std::generic_category());
  throw fs::filesystem_error("", path, code);
}

void WriteNewFile(const fs::path& path, std::string_view text, mode_t mode = 0666) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (fd < 0) ThrowFileError(path);
  const absl::Cleanup closer = [fd] { close(fd); };
  while (!text.empty()) {
    const ssize_t written = write(fd, text.data(), text.size());
    if (written < 0 && errno != EINTR) ThrowFileError(path);
    if (written > 0) text.remove_prefix(static_cast<size_t>(written));
  }
}

void ApplyModes(const fs::path& copy, const release::Modes& modes) {
  for (const auto& [name, mode] : modes) {
    const auto wanted = static_cast<fs::perms>(mode);
    if (fs::status(copy / name).permissions() != wanted) fs::permissions(copy / name, wanted);
  }
}

void SyncToDisk(const fs::path& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) ThrowFileError(path);
  const absl::Cleanup closer = [fd] { close(fd); };
  if (fsync(fd) != 0) ThrowFileError(path);
}

// Returns an empty path if `link` is no symbolic link.
fs::path LinkTarget(const fs::path& link) {
  std::error_code ignored;
  return fs::read_symlink(link, ignored);
}

bool IsLinkToCurrent(const fs::path& link) { return LinkTarget(link) == release::kCurrentLink / link.filename(); }

}  // namespace

ConfigTree::ConfigTree(const std::string& dir) : dir_(fs::absolute(dir)), copies_(dir_ / release::kCopiesFolder) {}

ConfigTree::~ConfigTree() {
  if (lock_fd_ >= 0) close(lock_fd_);
}

absl::StatusOr<std::unique_ptr<ConfigTree>> ConfigTree::Open(const std::string& dir, const std::string& prefix) {
  std::unique_ptr<ConfigTree> tree;
  const auto open_tree = [&] {
    tree.reset(new ConfigTree(dir));
    if (!fs::exists(dir)) {
      fs::create_directories(dir);
      fs::permissions(dir, fs::perms::owner_all);
    }
    fs::create_directory(tree->copies_);
    tree->lock_fd_ = open(tree->copies_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (tree->lock_fd_ < 0) ThrowFileError(tree->copies_);
    if (flock(tree->lock_fd_, LOCK_EX | LOCK_NB) != 0) {
      if (errno != EWOULDBLOCK) ThrowFileError(tree->copies_);
      return absl::FailedPreconditionError(
          absl::StrCat("another keelctl keeps ", dir, " current; give each its own --dir"));
    }
    const std::string good = LinkTarget(tree->copies_ / "good").string();
    // A link holds the prefix, because it is written atomically. The word in front keeps it from leading anywhere.
    const std::string owner = LinkTarget(tree->copies_ / "source").string();
    if (!good.empty() && owner != "prefix " + prefix)
      return absl::FailedPreconditionError(
          absl::StrCat(dir, " holds the files of the ", owner, "; name another --dir"));
    tree->SetLink(tree->copies_ / "source", "prefix " + prefix);
    if (records::IsIdOfFiles(good) && fs::exists(tree->copies_ / good / kNamesFile)) tree->accepted_ = good;
    if (tree->Reuse(good)) tree->good_ = good;
    tree->earlier_ = LinkTarget(tree->copies_ / "earlier").string();
    const std::string staged = LinkTarget(tree->copies_ / "staged").string();
    if (staged != good && staged == LinkTarget(tree->dir_ / release::kCurrentLink).filename() && tree->Reuse(staged))
      tree->staged_ = staged;
    return absl::OkStatus();
  };
  KEEL_RETURN_IF_ERROR(CatchFileErrors(open_tree));
  // An earlier process may have ended while it tried a release.
  if (tree->staged_.empty()) KEEL_RETURN_IF_ERROR(tree->Revert());
  return tree;
}

absl::Status ConfigTree::Store(const release::Files& files) {
  KEEL_RETURN_IF_ERROR(release::CheckFileNames(files));
  const std::string id = records::IdOfFiles(files);
  const fs::path draft = copies_ / "new";
  absl::Status status = CatchFileErrors([&] {
    if (Reuse(id)) return absl::OkStatus();
    RemoveOldCopies();
    fs::remove_all(draft);
    fs::create_directory(draft);
    std::string names;
    const release::Modes modes = release::ModesOf(files);
    for (const auto& [name, text] : files) {
      fs::create_directories((draft / name).parent_path());
      WriteNewFile(draft / name, text, modes.contains(name) ? 0600 : 0666);
      absl::StrAppend(&names, name, "\n");
    }
    ApplyModes(draft, modes);
    WriteNewFile(draft / kNamesFile, names);
    for (const fs::directory_entry& entry : fs::recursive_directory_iterator(draft)) SyncToDisk(entry.path());
    SyncToDisk(draft);
    fs::remove_all(copies_ / id);
    fs::rename(draft, copies_ / id);
    SyncToDisk(copies_);
    return absl::OkStatus();
  });
  std::error_code ignored;
  fs::remove_all(draft, ignored);
  return status;
}

absl::Status ConfigTree::Activate(const std::string& id) {
  return CatchFileErrors([&] {
    // The link of a new file leads nowhere until the switch below, so the file appears together with the others.
    std::ifstream names(copies_ / id / kNamesFile);
    if (!names.is_open()) ThrowFileError(copies_ / id / kNamesFile);
    for (std::string name; std::getline(names, name);) {
      const fs::path link = dir_ / name.substr(0, name.find('/'));
      if (name == records::kModesFile || IsLinkToCurrent(link)) continue;
      if (fs::exists(fs::symlink_status(link)))
        return absl::UnavailableError(
            absl::StrCat(link.string(), " is in the way, and keelctl has not made it; move it away"));
      fs::create_symlink(release::kCurrentLink / link.filename(), link);
    }
    fs::remove(copies_ / "staged");
    staged_.clear();
    SetLink(dir_ / release::kCurrentLink, fs::path(release::kCopiesFolder) / id);
    RemoveDanglingLinks();
    return absl::OkStatus();
  });
}

absl::Status ConfigTree::MarkGood(const std::string& id) {
  return CatchFileErrors([&] {
    SetLink(copies_ / "good", id);
    if (id != accepted_) earlier_ = std::exchange(accepted_, id);
    good_ = id;
    staged_.clear();
    fs::remove(copies_ / "staged");
    if (!earlier_.empty()) SetLink(copies_ / "earlier", earlier_);
    return absl::OkStatus();
  });
}

absl::Status ConfigTree::MarkStaged(const std::string& id) {
  return CatchFileErrors([&] {
    SetLink(copies_ / "staged", id);
    staged_ = id;
    return absl::OkStatus();
  });
}

// The mark matters only if the program outlives keelctl, so it need not be durable, and a full disk may do without it.
void ConfigTree::SetUntold(bool is_untold) {
  std::error_code ignored;
  if (is_untold) {
    fs::create_symlink("yes", copies_ / "untold", ignored);
  } else {
    fs::remove(copies_ / "untold", ignored);
  }
}

bool ConfigTree::is_untold() const { return !LinkTarget(copies_ / "untold").empty(); }

absl::Status ConfigTree::Revert() {
  if (can_revert()) return Activate(accepted_);
  return CatchFileErrors([&] {
    RemoveDanglingLinks();
    return absl::OkStatus();
  });
}

bool ConfigTree::Reuse(const std::string& id) const {
  const fs::path copy = copies_ / id;
  if (!records::IsIdOfFiles(id) || !fs::is_directory(copy)) return false;
  release::Files files;
  // Only the listed files count, because a program may add its own, as Python does with __pycache__.
  std::ifstream names(copy / kNamesFile);
  for (std::string name; std::getline(names, name);) {
    const std::ifstream file(copy / name, std::ios::binary);
    if (!file.is_open()) return false;
    std::ostringstream text;
    text << file.rdbuf();
    files[name] = text.str();
  }
  if (records::IdOfFiles(files) != id) return false;
  ApplyModes(copy, release::ModesOf(files));
  return true;
}

void ConfigTree::SetLink(const fs::path& link, const fs::path& target) const {
  if (LinkTarget(link) == target) return;
  fs::remove(copies_ / "link");
  fs::create_symlink(target, copies_ / "link");
  fs::rename(copies_ / "link", link);
  SyncToDisk(link.parent_path());
}

void ConfigTree::RemoveDanglingLinks() const {
  for (const fs::directory_entry& entry : fs::directory_iterator(dir_)) {
    if (IsLinkToCurrent(entry.path()) && !fs::exists(entry.path())) fs::remove(entry.path());
  }
}

void ConfigTree::RemoveOldCopies() const {
  const fs::path current = LinkTarget(dir_ / release::kCurrentLink).filename();
  for (const fs::directory_entry& entry : fs::directory_iterator(copies_)) {
    const std::string id = entry.path().filename().string();
    if (records::IsIdOfFiles(id) && id != current && id != accepted_ && id != earlier_) fs::remove_all(entry.path());
  }
}

}  // namespace keel::ctl
