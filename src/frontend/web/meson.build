layer_sources += files(
  'fe_acme.c',
  'fe_api.c',
  'fe_api_networks.c',
  'fe_api_recheck.c',
  'fe_api_relay.c',
  'fe_api_worker.c',
  'fe_autoconfig.c',
  'fe_factor.c',
  'fe_reset_link.c',
  'fe_sign_on.c',
  'fe_web_pages.c',
  'fe_web_tls.c',
)
layer_deps += dep_web_files
