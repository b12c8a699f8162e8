layer_sources += files(
  'attachment_text.c',
  'converter.c',
  'converter_process.c',
  'text_cache.c',
  'text_eraser.c',
)
layer_deps = [dep_ssl, dep_xxhash]
