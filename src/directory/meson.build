layer_sources += files(
  'dir_awaited.c',
  'dir_first.c',
  'dir_follow.c',
  'dir_hold.c',
  'dir_indexer.c',
  'dir_presence.c',
  'dir_status.c',
  'directory.c',
)
layer_dirs = ['accounts', 'conversion', 'etcd', 'jobs', 'records', 'session']
layer_deps = [dep_xxhash]
