layer_sources += files(
  'login.c',
  'login_canonical.c',
  'login_http.c',
  'login_limits.c',
  'login_oauth.c',
  'login_saslauthd.c',
  'login_service.c',
  'login_stay.c',
  'login_throttle.c',
  'login_workers.c',
)
layer_deps = [dep_ssl, dep_jansson]
