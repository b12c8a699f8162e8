layer_sources += files(
  'background.c',
  'blocking_call.c',
  'intent_batch.c',
  'mailbox_survey.c',
  'mailbox_walk.c',
  'task.c',
  'work_survey.c',
)
