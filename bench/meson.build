programs += executable('load', 'load/load.c', 'load/load_imap.c', 'load/load_lmtp.c', dependencies: [dep_threads, dep_ssl, meson.get_compiler('c').find_library('m')])
programs += executable('load-mupdate', 'load/load_mupdate.c')
