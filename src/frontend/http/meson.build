layer_sources += files(
  'fe_web.c',
  'fe_web_oauth.c',
  'fe_web_origin.c',
  'fe_web_redirect.c',
)
