#pragma once

// Translates the settings of a ZooKeeper server.

#include <map>
#include <string>
#include <vector>

namespace keel::ctl {

// The names lack the prefix "zookeeper.", which Java's system properties have and zoo.cfg has not.
using ZooKeeperSettings = std::map<std::string, std::string>;

// Adds the lines of a zoo.cfg, which is a Java properties file. It leaves out those that ZooKeeper ignores.
void ParseZooCfg(std::string_view text, ZooKeeperSettings* settings, std::vector<std::string>* warnings);
// Adds the server's options -DNAME=VALUE of a shell file such as java.env, except those that only a shell could decide.
void ParseJavaOptions(std::string_view text, ZooKeeperSettings* settings, std::vector<std::string>* warnings);

// Returns the flags with which keeld serves the same clients alike. Adds what will stop working to `warnings`.
std::vector<std::string> KeeldFlagsFor(const ZooKeeperSettings& settings, std::vector<std::string>* warnings);

}  // namespace keel::ctl
