layer_sources += files(
  'copy_across.c',
  'crossing.c',
  'email_id.c',
  'event_script.c',
  'mail_append.c',
  'message_annotate.c',
  'message_change.c',
  'message_copy.c',
  'message_flags.c',
  'new_message.c',
)
