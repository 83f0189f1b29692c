#include "tools/keelctl/examples.h"

#include <iterator>

namespace keel::ctl {
namespace {

constexpr std::string_view kFirstUsers = R"(keelctl user add root                      # asks for a password
keelctl role add billing
keelctl role grant-permission billing readwrite --prefix /billing/
keelctl user add alice
keelctl user grant-role alice billing
keelctl auth enable
keelctl --user alice put /billing/rate 7   # asks for her password)";

constexpr struct {
  std::string_view command;
  std::string_view text;
} kExamples[] = {
    {"keelctl", R"(keelctl put /config/leader n1              # write a key
keelctl get --prefix /config/              # read all below /config/
keelctl watch --prefix --human /config/    # follow changes
keelctl lock /locks/backup -- ./backup.sh  # one at a time, whoever starts it where
keelctl elect /leaders/indexer "$HOSTNAME" # take part in an election
keelctl doctor                             # is everything well?)"},
    {"keelctl put", R"(keelctl put greeting hello
keelctl put greeting < letter.txt          # the value from standard input
keelctl put --lease=694d81417acd4f10 workers/7 here
keelctl put balance -- -5                  # a value that begins with a dash)"},
    {"keelctl get", R"(keelctl get greeting
keelctl get --print-value-only greeting    # the value alone, for scripts
keelctl get --prefix /config/              # every pair below /config/
keelctl get --tree /config                 # the same, and /config itself, as a tree
keelctl get greeting --rev=42              # as it was at revision 42
keelctl get -w json greeting               # with revisions, version and lease)"},
    {"keelctl del", R"(keelctl del greeting
keelctl del --prefix /config/old/          # everything below
keelctl del --prev-kv greeting             # and print what was deleted)"},
    {"keelctl txn", R"(keelctl txn <<END
version("/config/leader") = "0"

put /config/leader n1

get /config/leader

END
# Comparisons, an empty line, what to do if all hold, an empty line, what to do otherwise, an empty line.
# Targets: version, create, mod, value, lease. Relations: = != < >.
keelctl txn -i                             # asks for each part)"},
    {"keelctl compaction", R"(keelctl compaction 1000                    # forget what was before revision 1000
keelctl compaction 1000 --physical         # and wait until the space is free)"},
    {"keelctl watch", R"(keelctl watch greeting                     # until interrupted
keelctl watch --human --prefix /config/    # one line per change
keelctl watch --prefix /config/ --rev=1    # from the beginning of history
keelctl watch --prefix /config/ --exec './reload.sh "$KEEL_WATCH_KEY"'
keelctl watch greeting -- sh -c 'echo "$ETCD_WATCH_VALUE"')"},
    {"keelctl history", R"(keelctl history /config/leader             # every change that is not compacted yet
keelctl history --limit=5 /config/leader   # the last five)"},
    {"keelctl diff", R"(keelctl diff /config/app@12 /config/app@15
keelctl diff /config/app@12 /config/app    # then and now
keelctl diff /config/app /config/app.new   # two keys)"},
    {"keelctl lease grant", R"(keelctl lease grant 60                     # lives for 60 seconds unless renewed)"},
    {"keelctl lease revoke", R"(keelctl lease revoke 694d81417acd4f10      # its keys are deleted)"},
    {"keelctl lease timetolive", R"(keelctl lease timetolive --keys 694d81417acd4f10)"},
    {"keelctl lease list", R"(keelctl lease list)"},
    {"keelctl lease keep-alive", R"(keelctl lease keep-alive 694d81417acd4f10  # until interrupted
keelctl lease keep-alive --once 694d81417acd4f10)"},
    {"keelctl locks list", R"(keelctl locks                            # the locks and elections of all protocols
keelctl locks list backup                # those with this text in their names
keelctl locks list --protocol zookeeper)"},
    {"keelctl locks show", R"(keelctl locks show /locks/backup)"},
    {"keelctl locks break", R"(keelctl locks break /locks/backup
keelctl locks break /locks/backup --dry-run  # what else would its holder lose?
# The holder's session is not renewed any more. The lock passes on when the holder lets go, or when its TTL is over.)"},
    {"keelctl lock", R"(keelctl lock /locks/backup -- ./backup.sh  # run a command under the lock, then let go
keelctl lock /locks/backup                 # hold it until Ctrl-C
keelctl lock --try --note nightly /locks/backup -- ./backup.sh
keelctl lock --show /locks/backup          # who holds it, and who waits
keelctl lock --ttl=30 /locks/backup -- sh -c 'upload --token "$KEEL_FENCING_TOKEN"'
# The lock is held until everything in the command's process group has ended. If it cannot be kept that long, they get
# SIGTERM and, before anybody else can have the lock, SIGKILL.)"},
    {"keelctl elect", R"(keelctl elect /leaders/indexer "$HOSTNAME" # wait to be elected, lead until Ctrl-C
keelctl elect --listen /leaders/indexer    # print who leads, now and at every change)"},
    {"keelctl agent", R"(keelctl agent --members keel-1:8500,keel-2:8500 --config-dir /etc/consul.d)"},
    {"keelctl service run",
     R"(keelctl service run web --port 8080 --check http://127.0.0.1:8080/health --tag zone=a -- ./server
keelctl service run db --address 10.0.0.5 --port 5432 --check-command pg_isready   # already running)"},
    {"keelctl service list", R"(keelctl service list                       # every service, with counts
keelctl service list web                   # its instances, and why one fails)"},
    {"keelctl service watch", R"(keelctl service watch web)"},
    {"keelctl service drain", R"(keelctl service drain web 10.0.0.7:8080)"},
    {"keelctl service resume", R"(keelctl service resume web 10.0.0.7:8080)"},
    {"keelctl service resolve", R"(keelctl service resolve web                # the passing addresses, one a line
keelctl service resolve web --tag zone=a)"},
    {"keelctl config apply", R"(keelctl config apply conf /config/web/ --dry-run      # check, and show the difference
keelctl config apply conf /config/web/
keelctl config apply conf /config/web/ --percent 10   # to a tenth of the instances first
keelctl config apply conf /config/web/ --label zone=a
keelctl config apply conf /config/web/ --percent 10 --auto -m 'more workers')"},
    {"keelctl config copy", R"(keelctl config copy /test/web/ /prod/web/ --keep db.yaml --auto)"},
    {"keelctl config diff", R"(keelctl config diff /prod/web/ /test/web/)"},
    {"keelctl config grant", R"(keelctl config grant deployers release /config/web/
keelctl config grant web pull /config/web/)"},
    {"keelctl config promote", R"(keelctl config promote /config/web/)"},
    {"keelctl config abort", R"(keelctl config abort /config/web/)"},
    {"keelctl config rollback", R"(keelctl config rollback /config/web/
keelctl config rollback /config/web/ --to 7
keelctl config rollback /config/web/ --to-revision 42)"},
    {"keelctl config status", R"(keelctl config status /config/web/)"},
    {"keelctl config log", R"(keelctl config log /config/web/
keelctl config log /config/web/ 7          # what release 7 changed)"},
    {"keelctl config run", R"(keelctl config run /config/web/ --dir conf --signal HUP -- ./web conf/app.yaml)"},
    {"keelctl config pull", R"(keelctl config pull /config/web/ --dir conf
keelctl config pull /config/web/ --dir conf --watch --exec 'nginx -s reload')"},
    {"keelctl member list", R"(keelctl member list -w table)"},
    {"keelctl member add", R"(keelctl member add n4 --peer-urls=http://10.0.0.4:2380
keelctl member add n4 --peer-urls=http://10.0.0.4:2380 --learner
keelctl member add o1 --peer-urls=http://10.0.0.5:2380 --observer)"},
    {"keelctl member remove", R"(keelctl member remove n3
keelctl member remove 8211f1d0f64f3269     # the id as `member list` shows it)"},
    {"keelctl member update", R"(keelctl member update n3 --peer-urls=http://10.0.0.14:2380)"},
    {"keelctl member promote", R"(keelctl member promote n4)"},
    {"keelctl member replace", R"(keelctl member replace n3 http://10.0.0.5:2380 --name=n5)"},
    {"keelctl move-leader", R"(keelctl move-leader n2                     # --endpoints must include the leader)"},
    {"keelctl alarm list", R"(keelctl alarm list)"},
    {"keelctl alarm disarm", R"(keelctl alarm disarm                       # after the cause is gone)"},
    {"keelctl scrub", R"(keelctl scrub --cluster                    # exit status 1 if a member finds damage)"},
    {"keelctl defrag", R"(keelctl defrag --cluster)"},
    {"keelctl upgrade status", R"(keelctl upgrade status                     # who runs what, and what that holds back
keelctl upgrade status -w json)"},
    {"keelctl namespace set", R"(keelctl namespace set /billing/ --owner=role:billing --max-bytes=2GB --max-keys=100000
keelctl namespace set /billing/ --requests-per-second=500 --watches-per-second=50
keelctl namespace set /events/ --history=10m
keelctl namespace set /billing/ --max-keys=0   # take one limit away)"},
    {"keelctl namespace show", R"(keelctl namespace show /billing/)"},
    {"keelctl namespace list", R"(keelctl namespace list
keelctl namespace list -w json)"},
    {"keelctl namespace remove", R"(keelctl namespace remove /billing/         # the keys stay)"},
    {"keelctl downgrade validate", R"(keelctl downgrade validate 0.1)"},
    {"keelctl downgrade enable",
     R"(keelctl downgrade enable 0.1               # then replace the programs one by one)"},
    {"keelctl downgrade cancel", R"(keelctl downgrade cancel)"},
    {"keelctl endpoint health", R"(keelctl endpoint health --cluster          # every member, not only --endpoints
keelctl endpoint health --wait=30s         # of servers that have just been started)"},
    {"keelctl endpoint status", R"(keelctl endpoint status --cluster -w table)"},
    {"keelctl endpoint hashkv",
     R"(keelctl endpoint hashkv --cluster          # equal on all members at equal revisions)"},
    {"keelctl top", R"(keelctl top                                # q or Ctrl-C ends it
keelctl top --once                         # one sample, for scripts
keelctl top --interval=5s --depth=2        # prefixes by their first two parts
keelctl top --sort=requests                # the busiest namespace first)"},
    {"keelctl doctor",
     R"(keelctl doctor                             # exit status 0: well, 1: warnings, 2: something is wrong
keelctl doctor -w json)"},
    {"keelctl check perf", R"(keelctl check perf --load=s
keelctl check perf --load=m --auto-compact)"},
    {"keelctl check datascale", R"(keelctl check datascale --load=s)"},
    {"keelctl undo", R"(keelctl undo /config/ --before-delete
keelctl undo /config/ --to-time 2026-03-01T12:00:04Z --overwrite --delete-new
keelctl undo /config/ --to-revision 1200 --archive /backup/keel --dry-run)"},
    {"keelctl migrate start", R"(keelctl migrate start --from 10.0.0.1:2379,10.0.0.2:2379 --from-user root)"},
    {"keelctl migrate status", R"(keelctl migrate status --from 10.0.0.1:2379)"},
    {"keelctl migrate cutover", R"(keelctl migrate cutover --from 10.0.0.1:2379,10.0.0.2:2379 --max-pause 2s)"},
    {"keelctl migrate abort", R"(keelctl migrate abort --from 10.0.0.1:2379)"},
    {"keelctl import consul", R"(keelctl import consul --from http://10.0.0.1:8500)"},
    {"keelctl import zookeeper", R"(keelctl import zookeeper /var/lib/zookeeper --dry-run
keelctl import zookeeper /data/zookeeper --log-dir /logs/zookeeper)"},
    {"keelctl zookeeper tree", R"(keelctl zookeeper tree /solr --depth 2)"},
    {"keelctl zookeeper get", R"(keelctl zookeeper get /solr/aliases.json)"},
    {"keelctl zookeeper undo", R"(keelctl zookeeper undo /solr/configs --before-delete)"},
    {"keelctl zookeeper export", R"(keelctl zookeeper export /var/lib/zookeeper)"},
    {"keelctl zookeeper drop", R"(keelctl zookeeper drop --force)"},
    {"keelctl token create", R"(keelctl token create prometheus --note discovery)"},
    {"keelctl token list", R"(keelctl token list)"},
    {"keelctl token revoke", R"(keelctl token revoke 3f9a1c0e5b7d2a46)"},
    {"keelctl make-mirror", R"(keelctl make-mirror 10.1.0.1:2379          # until interrupted
keelctl make-mirror --prefix=/config/ --dest-prefix=/mirror/config/ 10.1.0.1:2379
keelctl make-mirror --resume=/_mirror/position 10.1.0.1:2379)"},
    {"keelctl snapshot save", R"(keelctl snapshot save backup --endpoints=10.0.0.1:2379
keelctl snapshot save - --endpoints=10.0.0.1:2379 | zstd > backup.zst
keelctl snapshot save s3://backups/keel.age --recipient="$RECIPIENT")"},
    {"keelctl snapshot status", R"(keelctl snapshot status -w table backup
zstd -dc backup.zst | keelctl snapshot status -)"},
    {"keelctl snapshot restore", R"(keelctl snapshot restore backup --name=n1 --data-dir=/var/lib/keel \
  --initial-cluster=n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380 \
  --initial-advertise-peer-urls=http://10.0.0.1:2380 --advance-revision)"},
    {"keelctl snapshot export-etcd", R"(keelctl snapshot export-etcd backup etcd.db
etcdutl snapshot restore etcd.db --data-dir=/var/lib/etcd)"},
    {"keelctl snapshot import-etcd", R"(etcdctl snapshot save etcd.db
keelctl snapshot import-etcd etcd.db --name=n1 --data-dir=/var/lib/keel --advance-revision)"},
    {"keelctl restore", R"(keelctl restore --from /backup/keel --to-time 2026-03-01T12:00:04Z --data-dir=/var/lib/keel
keelctl restore --from s3://backups/keel --identity=key.txt --to-before-delete /config/ --prefix
keelctl restore --from /backup/keel --to-before-delete /config/leader --name=n1 --data-dir=/var/lib/keel \
  --initial-cluster=n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380 \
  --initial-advertise-peer-urls=http://10.0.0.1:2380 --advance-revision)"},
    {"keelctl archive status", R"(keelctl archive status /backup/keel
keelctl archive status /backup/keel --quick -w json)"},
    {"keelctl archive verify", R"(keelctl archive verify /backup/keel)"},
    {"keelctl archive prune", R"(keelctl archive prune /backup/keel --retention 168h)"},
    {"keelctl archive accept-loss", R"(keelctl archive accept-loss /backup/keel)"},
    {"keelctl auth", kFirstUsers},
    {"keelctl auth enable", kFirstUsers},
    {"keelctl auth disable", R"(keelctl auth disable --user root)"},
    {"keelctl auth status", R"(keelctl auth status)"},
    {"keelctl auth reset-root", R"(keelctl auth reset-root --data-dir /var/lib/keel/data
systemctl restart keeld)"},
    {"keelctl user add", R"(keelctl user add alice                     # asks for the password
keelctl user add alice < password.txt
keelctl user add backup --no-password      # for a certificate with this name)"},
    {"keelctl user delete", R"(keelctl user delete alice)"},
    {"keelctl user get", R"(keelctl user get alice --detail)"},
    {"keelctl user list", R"(keelctl user list)"},
    {"keelctl user passwd", R"(keelctl user passwd alice --user root)"},
    {"keelctl user grant-role", R"(keelctl user grant-role alice billing
keelctl user grant-role bob root           # bob may do everything)"},
    {"keelctl user revoke-role", R"(keelctl user revoke-role alice billing)"},
    {"keelctl role add", R"(keelctl role add billing)"},
    {"keelctl role delete", R"(keelctl role delete billing)"},
    {"keelctl role get", R"(keelctl role get billing)"},
    {"keelctl role list", R"(keelctl role list)"},
    {"keelctl role grant-permission", R"(keelctl role grant-permission billing readwrite --prefix /billing/
keelctl role grant-permission billing read /config/currency)"},
    {"keelctl role revoke-permission", R"(keelctl role revoke-permission billing --prefix /billing/)"},
    {"keelctl can", R"(keelctl can alice put /billing/rate        # exit status 0: yes, 1: no
keelctl can alice get --prefix /config/)"},
    {"keelctl audit", R"(keelctl audit audit.log --outcome denied --since 24h
keelctl audit n*.audit --touches /billing/rate | sort   # who has changed it?
tail -F audit.log | keelctl audit - --by alice)"},
    {"keelctl cluster resize", R"(keelctl cluster resize 5)"},
    {"keelctl context add", R"(keelctl context add prod --endpoints=10.0.0.1:2379,10.0.0.2:2379 --certs-dir=certs)"},
    {"keelctl context use", R"(keelctl context use prod)"},
    {"keelctl context remove", R"(keelctl context remove prod)"},
    {"keelctl context list", R"(keelctl context list)"},
    {"keelctl cert init", R"(keelctl cert init --dir=certs 10.0.0.1 10.0.0.2 10.0.0.3)"},
    {"keelctl cert p12", R"(keelctl cert p12 alice --dir=certs)"},
    {"keelctl cert ca", R"(keelctl cert ca                            # ca.crt and ca.key in this directory
keelctl cert ca --dir=certs --name="Example CA" --days=7300)"},
    {"keelctl cert member", R"(keelctl cert member n1 10.0.0.1 n1.example.com
keeld --cert-file=n1.crt --key-file=n1.key --trusted-ca-file=ca.crt ...
keelctl cert member n1 --renew             # another year, for the same addresses)"},
    {"keelctl cert client", R"(keelctl cert client alice
keelctl --endpoints=https://10.0.0.1:2379 --cacert=ca.crt --cert=alice.crt --key=alice.key get greeting)"},
    {"keelctl cert show", R"(keelctl cert show *.crt
keelctl cert show -w json n1.crt | jq .[].days_left)"},
    {"keelctl completion", R"(source <(keelctl completion bash)
keelctl completion zsh > ~/.zfunc/_keelctl
keelctl completion fish > ~/.config/fish/completions/keelctl.fish)"},
    {"keelctl man", R"(keelctl man | man -l -
keelctl man > /usr/local/share/man/man1/keelctl.1)"},
    {"keelctl version", R"(keelctl version)"},
};

}  // namespace

std::string_view ExamplesOf(std::string_view command_path) {
  for (const auto& [command, text] : kExamples) {
    if (command == command_path) return text;
  }
  return "";
}

}  // namespace keel::ctl
