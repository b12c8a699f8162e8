layer_sources = files('csync_read.c', 'csync_value.c', 'csync_write.c')
