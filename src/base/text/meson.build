layer_sources += files(
  'base64.c',
  'chars.c',
  'charset_iconv.c',
  'edit_distance.c',
  'json.c',
  'percent.c',
  'quantity.c',
  'terminal.c',
  'typed_table.c',
  'typed_text.c',
  'utf8.c',
  'words.c',
)
