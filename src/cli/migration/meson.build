layer_sources += files(
  'cmd_compare.c',
  'cmd_cyrus_move.c',
  'cmd_sieve_audit.c',
  'cmd_standby.c',
  'compare_imported.c',
  'inventory.c',
  'inventory_imap.c',
  'visibility.c',
)
