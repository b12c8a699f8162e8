layer_sources += files(
  'salvage_accounts.c',
  'salvage_archived.c',
  'salvage_compare.c',
  'salvage_file.c',
  'salvage_out.c',
  'salvage_tail.c',
  'store_salvage.c',
)
