layer_sources += files(
  'body_reader.c',
  'client.c',
  'client_origin.c',
  'crash.c',
  'mail_access.c',
  'mail_call.c',
  'mail_error.c',
  'mail_server.c',
  'mail_user.c',
  'message_reader.c',
  'number_list.c',
  'part_reader.c',
  'prefetcher.c',
  'site_call.c',
  'upload_pace.c',
  'watchers.c',
)
layer_dirs = ['ledger', 'mailboxes', 'messages', 'query']
