layer_sources += files(
  'imap_event.c',
  'store_set.c',
  'store_view.c',
  'view_changes.c',
  'view_names.c',
  'view_others.c',
  'view_outbox.c',
  'view_scripts.c',
)
