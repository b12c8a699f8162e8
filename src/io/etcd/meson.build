layer_sources += files(
  'etcd_call.c',
  'etcd_cluster.c',
  'etcd_error.c',
  'etcd_kv.c',
  'etcd_lease.c',
  'etcd_watch.c',
)
layer_deps = [dep_jansson]
