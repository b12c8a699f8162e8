layer_sources += files(
  'copy_age.c',
  'on_demand.c',
  'registry.c',
  'registry_age.c',
  'registry_batch.c',
  'registry_problem.c',
  'registry_find.c',
  'registry_index.c',
  'registry_store.c',
  'registry_txn.c',
  'slot_sets.c',
)
layer_deps = [dep_jansson, dep_xxhash]
