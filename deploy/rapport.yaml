# /etc/rapport/rapport.yaml of node n1 of three, readable by everybody. On n2 and n3 only node_id, peer_address and zone differ. All
# keys: `rapport node --sample-config`.
node_id: n1
http: 0.0.0.0:8080
# The same token on all nodes; whoever shows it may do everything.
admin_token_file: /run/credentials/rapport.service/admin-token
store: scylla
scylla: db1.internal:9042,db2.internal:9042,db3.internal:9042
scylla_user: rapport
keyspace: rapport
peer: 0.0.0.0:7080
peer_address: n1.internal:7080
# The first one founds the cluster. Later any of them lets others in, and the first one too when it has lost its disk.
join: n1.internal:7080,n2.internal:7080,n3.internal:7080
zone: rack-1
# The service's own copies of the files in /etc/rapport, see rapport.service.
peer_tls_authority: /run/credentials/rapport.service/authority.pem
peer_tls_certificate: /run/credentials/rapport.service/peer.pem
peer_tls_key: /run/credentials/rapport.service/peer.key
# To begin with, where no playbook was ever in force. `rapport playbook apply` changes it later, a restart does not.
playbook: /usr/share/rapport/playbooks/telco
# For the journal's feed. Mount storage here that outlives this machine.
allowed_paths: /var/lib/rapport-journal
log_format: json
