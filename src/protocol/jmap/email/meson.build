layer_sources += files(
  'email_header.c',
  'email_object.c',
  'email_outline.c',
  'email_parts.c',
  'email_request.c',
  'email_text.c',
)
