/* attachment_text.h - the text of a message's attachments, for the indexer and for searches. It comes from the
 * partition's cache, or else from the converter. Any thread. */
#ifndef ROOST_CONVERTER_ATTACHMENT_TEXT_H
#define ROOST_CONVERTER_ATTACHMENT_TEXT_H

#include <stdatomic.h>

#include "body.h"
#include "config.h"
#include "mime.h"

struct attachment_texts;

/* CONFIG, LIMITS and STORE are borrowed until attachment_texts_close(). It is also needed without a
 * converter, to erase what an earlier one has left. */
struct attachment_texts *attachment_texts_open(const struct config *config, const struct mime_limits *limits,
                                               struct store *store, const char *partition_dir);
/* *T may be NULL. */
void attachment_texts_close(struct attachment_texts **t);

/* 0 if there is no converter or T is NULL. An index that was built with another signature has other texts. */
uint64_t attachment_texts_signature(const struct attachment_texts *t);
/* Whether MESSAGE has an attachment to convert. It does not block. */
bool attachment_texts_apply(const struct attachment_texts *t, struct bytes message);

struct text_request {
	const struct body_handle *body;
	struct bytes message;
	const atomic_bool *is_cancelled; /* another thread may set it */
	/* A search shares a few converters with other searches, and waits only briefly for one. The time of waiting and
	 * converting is added to SPENT_NS, and no conversion begins once that has reached BUDGET_NS. */
	bool is_search;
	uint64_t spent_ns, budget_ns;
};

enum text_result {
	TEXT_COMPLETE,
	TEXT_PARTIAL,     /* the converter has failed on an attachment, which has no text until it is tried again */
	TEXT_AGAIN,       /* the request was cancelled, the budget is spent, or no converter was free */
	TEXT_UNAVAILABLE, /* the converter cannot run, which has been logged */
};

/* Set TO to the text, folded as by mime_fold_key(). An index may rely on it only if it is COMPLETE. It blocks, so it is
 * not for an event loop or a writer. */
enum text_result attachment_texts_get(struct attachment_texts *t, struct text_request *r, struct buffer *to);

/* Erase the cached text of messages that were gone at LSN, which has been applied, and all text that an earlier
 * converter has made. It returns immediately, and is retried until it succeeds. Each higher LSN costs a lookup for
 * every entry. */
void attachment_texts_erase(struct attachment_texts *t, lsn_t lsn);
/* The highest LSN for which that is done. Repeat the request after a start. */
lsn_t attachment_texts_erased(struct attachment_texts *t);
/* The partition has lost entries or was replaced, so LSNs may be used again. Repeat the request for erasure. */
void attachment_texts_replaced(struct attachment_texts *t);
/* Remove all cached text. It blocks for a time that grows with the cache, and logs a failure. */
void attachment_texts_clear(struct attachment_texts *t, const atomic_bool *is_cancelled);

/* Append Prometheus lines. */
void attachment_texts_metrics(struct attachment_texts *t, struct buffer *to);

#endif
