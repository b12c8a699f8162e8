layer_sources += files(
  'admission.c',
  'arrival.c',
  'balancers.c',
  'descriptors.c',
  'dns_query.c',
  'inflight.c',
  'inherited.c',
  'ip_address.c',
  'listener.c',
  'local_account.c',
  'local_socket.c',
  'net_address.c',
  'net_cure.c',
  'net_probe.c',
  'proxy_header.c',
  'trusted_proxies.c',
  'pulse.c',
  'tls.c',
  'tls_certificates.c',
  'tls_public.c',
)
layer_deps = [dep_uv, dep_ssl, dep_zlib, dep_resolv]
layer_dirs = ['conn', 'loop']
