layer_sources += files(
  'store_dump.c',
  'store_quarantine.c',
  'store_reader.c',
  'store_readers.c',
  'store_tool.c',
  'store_verify.c',
)
