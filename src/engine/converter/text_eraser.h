/* text_eraser.h - sweeps a cache of texts on a thread of its own, which is started by the first request. Any thread. */
#ifndef ROOST_CONVERTER_TEXT_ERASER_H
#define ROOST_CONVERTER_TEXT_ERASER_H

#include "text_cache.h"

struct text_eraser {
	struct text_cache *cache;
	atomic_bool is_stopping;
	pthread_t thread;

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t wake;
	bool has_thread;
	lsn_t wanted, erasing, erased;
};

/* CACHE is borrowed until text_eraser_fini(), which cancels a sweep. */
void text_eraser_init(struct text_eraser *e, struct text_cache *cache);
void text_eraser_fini(struct text_eraser *e);
/* As attachment_texts_erase(), attachment_texts_replaced() and attachment_texts_erased(). */
void text_eraser_request(struct text_eraser *e, lsn_t lsn);
void text_eraser_reset(struct text_eraser *e);
lsn_t text_eraser_done(struct text_eraser *e);

#endif
