layer_sources += files(
  'lmtp_delivery.c',
  'lmtp_duplicate.c',
  'lmtp_envelope.c',
  'lmtp_quota.c',
  'lmtp_recipient.c',
  'lmtp_session.c',
  'lmtp_suspect.c',
  'lmtp_trace.c',
  'lmtp_verdict.c',
)
