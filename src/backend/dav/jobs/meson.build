layer_sources += files(
  'job_address.c',
  'job_incoming.c',
  'job_local.c',
  'job_mail.c',
  'job_mailed.c',
  'job_outcome.c',
  'job_pass.c',
  'job_recipient.c',
)
