layer_sources += files(
  'fe_address.c',
  'fe_address_route.c',
  'fe_lmtp_alias.c',
  'fe_lmtp_check.c',
  'fe_lmtp_delivery.c',
  'fe_lmtp_link.c',
  'fe_lmtp_message.c',
  'fe_lmtp_probe.c',
  'fe_lmtp_rcpt.c',
  'fe_lmtp_route.c',
  'fe_lmtp_session.c',
  'fe_lmtp_turns.c',
)
