# MetaQ's settings. `metaq doctor --config /etc/metaq/metaq.yaml` checks them, and `systemctl restart metaq` applies them.
data: /var/lib/metaq

# To serve other machines, set both, and put the first administrator into /etc/metaq/metaq.env (mode 0600):
#   METAQ_INITIAL_USER='{"username":"admin","password":"a long secret"}'
# bind: 0.0.0.0
# require-authentication: true

# For a cluster, name all nodes. `metaq cluster secret` prints a secret; each node needs the same.
# join: [a:10911, b:10911, c:10911]
# cluster-secret-file: /etc/metaq/cluster.secret
