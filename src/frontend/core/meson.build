layer_sources += files(
  'fe_pause.c',
  'frontend_certificates.c',
  'frontend_moves.c',
  'frontend_names.c',
  'master_loss.c',
)
