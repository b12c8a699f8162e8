layer_sources += files(
  'fe_mx.c',
  'mail_path.c',
  'path_certificate.c',
  'path_comparison.c',
  'path_domain.c',
  'path_probe.c',
  'path_programs.c',
  'path_renewals.c',
  'path_report.c',
  'path_round.c',
  'path_signature.c',
  'path_size.c',
)
