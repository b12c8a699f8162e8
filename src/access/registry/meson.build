layer_sources += files(
  'registry_batch.c',
)
layer_deps = [dep_jansson, dep_xxhash]
