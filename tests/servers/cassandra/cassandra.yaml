# One small server for the tests. tests/servers/cassandra/serve fills in what stands between @ signs.
cluster_name: rapport-tests
num_tokens: 1
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
endpoint_snitch: SimpleSnitch
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "@SEED@:@PEER_PORT@"
listen_address: @ADDRESS@
storage_port: @PEER_PORT@
rpc_address: @ADDRESS@
native_transport_port: @CQL_PORT@
start_native_transport: true
authenticator: @AUTHENTICATOR@
authorizer: @AUTHORIZER@
# Tests see at once what was granted and revoked.
permissions_validity: 100ms
roles_validity: 100ms
credentials_validity: 100ms
auto_bootstrap: false
data_file_directories: ["@WORK@/data/tables"]
commitlog_directory: "@WORK@/data/commitlog"
saved_caches_directory: "@WORK@/data/saved_caches"
hints_directory: "@WORK@/data/hints"
cdc_raw_directory: "@WORK@/data/cdc_raw"
@COMMITLOG_SYNC@
commitlog_segment_size: 32MiB
commitlog_total_space: 512MiB
memtable_heap_space: 128MiB
memtable_offheap_space: 64MiB
file_cache_size: 64MiB
key_cache_size: 8MiB
# Every test prepares its keyspace's statements anew. A full cache forgets them before they run.
prepared_statements_cache_size: 64MiB
concurrent_reads: 16
concurrent_writes: 16
concurrent_counter_writes: 2
hinted_handoff_enabled: false
auto_snapshot: false
# Creating and dropping a keyspace for each test is quicker without these.
compaction_throughput: 0MiB/s
