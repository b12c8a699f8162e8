layer_sources += files(
  'lmtp_command.c',
  'lmtp_data.c',
  'lmtp_reply.c',
)
