layer_sources += files(
  'login.c',
  'login_accept.c',
  'login_cache.c',
  'login_canonical.c',
  'login_check.c',
  'login_cluster.c',
  'login_http.c',
  'login_limits.c',
  'login_oauth.c',
  'login_refuse.c',
  'login_saslauthd.c',
  'login_service.c',
  'login_source.c',
  'login_stay.c',
  'login_throttle.c',
  'login_workers.c',
)
layer_deps = [dep_ssl, dep_jansson]
