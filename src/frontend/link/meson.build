layer_sources += files(
  'master_loss.c',
)
