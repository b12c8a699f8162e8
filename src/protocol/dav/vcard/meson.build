layer_sources += files(
  'vcard.c',
  'vcard_convert.c',
  'vcard_line.c',
  'vcard_query.c',
)
