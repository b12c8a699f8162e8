layer_sources = files('admission.c', 'arrival.c', 'balancers.c', 'conn.c', 'conn_bio.c', 'conn_budget.c', 'conn_compress.c', 'conn_dial.c', 'conn_input.c', 'conn_life.c', 'conn_move.c', 'conn_output.c', 'conn_queue.c', 'conn_timer.c', 'conn_tls.c', 'deflater.c', 'fair_queue.c', 'inflater.c', 'inflight.c', 'inherited.c', 'ip_address.c', 'listener.c',
  'local_socket.c', 'loop.c', 'loop_slice.c', 'loop_watch.c', 'net_address.c', 'net_cure.c', 'pool.c', 'proxy_header.c', 'pulse.c', 'tls.c')
layer_sources += files('conn_limits.c', 'descriptors.c')
layer_deps = [dep_uv, dep_ssl, dep_zlib]
