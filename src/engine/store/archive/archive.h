/* archive.h - the place that archive_url names, with its keys and its cache (docs/internals/archive.md). All partitions
 * of a process share one. Any thread; the functions that can fail wait for the archive. */
#ifndef ROOST_STORE_ARCHIVE_ARCHIVE_H
#define ROOST_STORE_ARCHIVE_ARCHIVE_H

#include <stdatomic.h>

#include "archive_types.h"
#include "config.h"
#include "storage_owner.h"

struct archive {
	const struct config *config;
	struct object_store *objects;
	struct keyring *keys;
	struct archive_cache *cache;
	/* From the label, and the same for all members that share the archive; 0: it is not usable at present. */
	atomic_uint_fast64_t identity;
	atomic_bool has_other_copy;       /* another member has an archive of its own (archive_await_copy()) */
	struct storage_standing standing; /* a command sets it before it changes holds */
};

/* *A_R is NULL without archive_url. C outlives it. It only reads the key file. False with WHY: a setting is wrong. */
bool archive_open(const struct config *c, struct archive **a_r, struct fault *why);
/* Sets *A to NULL; NULL is allowed, also in the next two. */
void archive_close(struct archive **a);
/* Make the running requests and all later ones fail soon. */
void archive_cancel(struct archive *a);
void archive_metrics(struct archive *a, struct buffer *to);

/* ---- names ---- */

#define ARCHIVE_LABEL "label"
#define ARCHIVE_HOLDS "holds/"
#define ARCHIVE_MAIL "mail/"
#define ARCHIVE_CLAIMS "claims/"

struct archive_name {
	char text[96];
};
struct archive_name archive_object_name(const uint8_t id[ARCHIVE_ID_SIZE]);
/* A claim is an empty object. Without a holder, the result is the prefix of all claims to ID. */
struct archive_name archive_claim_name(const uint8_t id[ARCHIVE_ID_SIZE], struct archive_claim claim);
/* The inverse of both. An object's name yields a claim without a holder. False: NAME is neither. */
bool archive_parse_name(const char *name, uint8_t id_r[ARCHIVE_ID_SIZE], struct archive_claim *claim_r);

/* ---- archive_label.c: which cluster uses the archive ---- */

struct archive_label {
	uint64_t identity; /* 0: there is no label */
	uint64_t site;     /* entry_hash() of the site's id */
	uint64_t key;      /* that it is encrypted with */
	bool is_renewed;   /* an operator's command has chosen the identity */
};
bool archive_read_label(struct archive *a, struct archive_label *label_r, struct fault *why);
/* Store LABEL under the newest key. If its identity is 0, it gets one, and a label that exists is left alone. */
bool archive_write_label(struct archive *a, const struct archive_label *label, struct fault *why);
/* Store a label with a new identity. Each member that sees it checks all its objects and claims again. */
bool archive_renew_label(struct archive *a, uint64_t site, struct fault *why);

/* ---- archive_holds.c: backups that depend on the archive ---- */

/* Keep all objects that SERVER has used at or after TIME, for the backup at the URL or path BACKUP. It replaces that
 * backup's earlier hold, if the cluster owns the archive. A TIME of 0 only removes that. */
bool archive_hold(struct archive *a, const char *server, const char *backup, int64_t time, struct fault *why);
/* The earliest time among SERVER's holds; INT64_MAX: it has none. */
bool archive_oldest_hold(struct archive *a, const char *server, int64_t *time_r, struct fault *why);
/* Remove the holds of all servers that are earlier than TIME, and count them. The cluster must own the archive. */
bool archive_drop_holds(struct archive *a, int64_t time, size_t *count_r, struct fault *why);

#endif
