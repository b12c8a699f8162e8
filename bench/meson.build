programs += executable('load', 'load/load.c', 'load/load_imap.c', 'load/load_lmtp.c', dependencies: [dep_threads, dep_ssl, meson.get_compiler('c').find_library('m')])
programs += executable('load-mupdate', 'load/load_mupdate.c')

dep_rocksdb = dependency('rocksdb', method: 'pkg-config', required: false, include_type: 'system')
if dep_rocksdb.found()
  executable('index-prototype', 'prototype/main.c', 'prototype/engine_lmdb.c', 'prototype/engine_rocksdb.c', 'prototype/records.c',
    'prototype/summaries.c', dependencies: [dep_lmdb, dep_rocksdb, dep_zstd], build_by_default: false)
endif
