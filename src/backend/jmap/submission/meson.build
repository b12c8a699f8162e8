layer_sources += files(
  'identity.c',
  'identity_shared.c',
  'mdn_message.c',
  'mdn_parse.c',
  'mdn_send.c',
  'submission_create.c',
  'submission_enqueue.c',
  'submission_envelope.c',
  'submission_handlers.c',
  'submission_type.c',
  'vacation_response.c',
)
