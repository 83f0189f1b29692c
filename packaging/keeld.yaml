# The settings of the keeld service. `man keeld` lists all of them; the names are etcd's. After a change:
# keeld --check --config-file /etc/keel/keeld.yaml && systemctl restart keeld

# Each member of a cluster has a name and a data directory of its own.
name: 'n1'
data-dir: '/var/lib/keel/data'

# The URLs for clients. To let other machines connect, replace localhost with this machine's address in both lines.
listen-client-urls: 'http://localhost:2379'
advertise-client-urls: 'http://localhost:2379'

# The URLs at which the other members reach this one.
listen-peer-urls: 'http://localhost:2380'
initial-advertise-peer-urls: 'http://localhost:2380'

# The members of a new cluster. The line is the same on all of them. A member that joins a
# running cluster takes this line from `keelctl member add`, and the state 'existing'.
initial-cluster: 'n1=http://localhost:2380'
initial-cluster-token: 'keel'
initial-cluster-state: 'new'
# The first start waits for all initial members, so that members with lost disks cannot form a second cluster.
initial-cluster-wait-for-all: true

# The audit log has a JSON line for each write, login and refusal. `keelctl help auth` says how to make users.
#audit-log: '/var/log/keel/audit.log'

# Archives every change, so that `keelctl restore` can return to any moment of the last week. Use a directory on another
# disk that the user keel owns, and add ReadWritePaths=/backup/keel to the unit (`systemctl edit keeld`).
#archive-dir: '/backup/keel'
