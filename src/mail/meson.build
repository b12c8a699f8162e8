layer_sources += files(
  'body_reader.c',
  'client.c',
  'client_origin.c',
  'crash.c',
  'email_id.c',
  'mail_server.c',
  'mail_user.c',
  'number_list.c',
  'upload_pace.c',
  'watchers.c',
)
