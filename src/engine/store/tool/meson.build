layer_sources += files(
  'compact_request.c',
  'store_dump.c',
  'store_quarantine.c',
  'store_salvage_from.c',
  'store_tool.c',
  'store_verify.c',
  'undelete.c',
  'verify_packs.c',
)
