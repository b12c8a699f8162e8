layer_sources += files(
  'dir_commands.c',
  'directory.c',
)
layer_dirs = ['accounts', 'conversion', 'etcd', 'jobs', 'records', 'session']
layer_deps = [dep_xxhash]
