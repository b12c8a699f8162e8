layer_sources += files(
  'fe_knock.c',
  'fe_link.c',
  'master_loss.c',
  'own_link.c',
)
