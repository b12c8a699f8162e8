layer_sources += files(
  'http1.c',
  'http2.c',
  'http_compress.c',
  'http_connection.c',
  'http_exchange.c',
  'http_login.c',
  'http_proxy.c',
  'http_relay.c',
  'http_stream.c',
)
layer_deps = [dep_nghttp2]
