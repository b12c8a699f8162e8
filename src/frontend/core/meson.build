layer_sources += files(
  'fe_pause.c',
  'fe_session.c',
  'frontend_certificates.c',
  'frontend_moves.c',
  'frontend_names.c',
  'frontend_shared.c',
  'master_loss.c',
)
