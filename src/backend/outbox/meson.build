layer_sources += files(
  'outbox.c',
  'outbox_calls.c',
  'outbox_file.c',
  'outbox_inbox.c',
  'outbox_job.c',
  'outbox_lane.c',
  'outbox_mta.c',
  'outbox_program.c',
  'outbox_smtp.c',
  'outbox_turns.c',
  'outbox_work.c',
)
