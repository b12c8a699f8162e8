layer_sources += files(
  'cmd_compare.c',
  'differences.c',
  'inventory.c',
  'inventory_imap.c',
  'visibility.c',
)
