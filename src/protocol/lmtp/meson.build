layer_sources += files(
  'lmtp_command.c',
  'lmtp_data.c',
  'lmtp_reply.c',
  'message_identity.c',
)
layer_deps += [dep_ssl]
