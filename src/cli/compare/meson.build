layer_sources += files(
  'inventory.c',
  'inventory_imap.c',
  'verb_compare.c',
  'visibility.c',
)
