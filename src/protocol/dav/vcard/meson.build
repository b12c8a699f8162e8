layer_sources += files(
  'jscontact_extras.c',
  'jscontact_fields.c',
  'jscontact_others.c',
  'jscontact_read.c',
  'jscontact_rows.c',
  'jscontact_values.c',
  'jscontact_write.c',
  'vcard.c',
  'vcard_accept.c',
  'vcard_convert.c',
  'vcard_line.c',
  'vcard_query.c',
)
