layer_sources += files(
  'copy_age.c',
  'on_demand.c',
  'registry.c',
  'registry_age.c',
  'registry_batch.c',
  'registry_problem.c',
  'registry_find.c',
  'registry_horizon.c',
  'registry_index.c',
  'registry_shortcuts.c',
  'registry_store.c',
  'registry_txn.c',
  'registry_upkeep.c',
  'registry_view.c',
  'slot_sets.c',
  'stop_note.c',
)
layer_deps = [dep_jansson, dep_xxhash]
