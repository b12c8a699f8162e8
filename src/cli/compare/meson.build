layer_sources += files(
  'cmd_compare.c',
  'inventory.c',
  'inventory_imap.c',
  'visibility.c',
)
