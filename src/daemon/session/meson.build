layer_sources += files(
  'admin_audit.c',
  'imap_input.c',
  'line_session.c',
  'lmtp_commands.c',
  'lmtp_turn.c',
  'managesieve_front.c',
  'pop3_auth.c',
)
