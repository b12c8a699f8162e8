layer_sources += files(
  'intent_batch.c',
  'task.c',
)
