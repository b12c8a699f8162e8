layer_sources += files(
  'imap_input.c',
  'line_session.c',
  'lmtp_commands.c',
  'managesieve_front.c',
  'pop3_auth.c',
)
