layer_sources += files(
  'keyring.c',
  'object_directory.c',
  'object_store.c',
  'seal.c',
)
layer_deps = [dep_ssl, dep_expat]
