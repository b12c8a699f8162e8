layer_sources += files(
  'cyrus_spool.c',
  'imported_type.c',
  'partition_files.c',
  'partition_list.c',
  'store.c',
  'store_identity.c',
  'store_set.c',
  'store_term.c',
  'store_turn.c',
  'store_types.c',
  'store_view.c',
  'view_body.c',
  'view_changes.c',
  'view_names.c',
  'view_others.c',
  'view_outbox.c',
  'view_scripts.c',
)
layer_deps = [dep_xxhash, dep_zstd]
layer_dirs = ['changes', 'entries', 'index', 'journal', 'salvage', 'tool', 'transfer']
