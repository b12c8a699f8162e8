layer_sources += files(
  'background.c',
  'intent_batch.c',
  'mailbox_walk.c',
  'task.c',
)
