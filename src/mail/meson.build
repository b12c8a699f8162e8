layer_sources += files(
  'body_reader.c',
  'client.c',
  'client_origin.c',
  'crash.c',
  'email_id.c',
  'mail_access.c',
  'mail_error.c',
  'mail_server.c',
  'mail_user.c',
  'message_reader.c',
  'new_message.c',
  'number_list.c',
  'upload_pace.c',
  'watchers.c',
)
layer_dirs = ['query']
