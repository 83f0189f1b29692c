# What the keeld service is started with. `man keeld` has every setting; the names are etcd's. After a change:
# keeld --check --config-file /etc/keel/keeld.yaml && systemctl restart keeld

# Each member of a cluster has a name and a data directory of its own.
name: 'n1'
data-dir: '/var/lib/keel/data'

# Clients. On localhost only this machine reaches the store; for others name an address of this machine in both lines.
listen-client-urls: 'http://localhost:2379'
advertise-client-urls: 'http://localhost:2379'

# The other members.
listen-peer-urls: 'http://localhost:2380'
initial-advertise-peer-urls: 'http://localhost:2380'

# Who the members are when the cluster starts for the first time: the same line on all of them. A member that joins a
# running cluster takes this line from `keelctl member add`, and the state 'existing'.
initial-cluster: 'n1=http://localhost:2380'
initial-cluster-token: 'keel'
initial-cluster-state: 'new'
# The first start waits for all of them, so that members with lost disks cannot found a second cluster.
initial-cluster-wait-for-all: true

# Who did what: a JSON line for each write, login and refusal. `keelctl help auth` says how to make users.
#audit-log: '/var/log/keel/audit.log'

# Every change, for `keelctl restore` to any moment of the last week. The directory belongs to the user keel, is on
# another disk, and needs ReadWritePaths=/backup/keel in the unit (`systemctl edit keeld`).
#archive-dir: '/backup/keel'
