layer_sources += files(
  'archive_findings.c',
  'archive_listing.c',
  'compact_request.c',
  'store_dump.c',
  'store_quarantine.c',
  'store_salvage_from.c',
  'store_tool.c',
  'store_verify.c',
  'undelete.c',
  'verify_archive.c',
  'verify_packs.c',
)
