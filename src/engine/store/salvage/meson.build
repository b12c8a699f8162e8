layer_sources += files(
  'ops_salvage.c',
  'salvage.c',
  'salvage_compare.c',
  'salvage_file.c',
  'salvage_item.c',
  'salvage_out.c',
  'salvage_tail.c',
  'store_salvage.c',
  'store_salvage_from.c',
)
