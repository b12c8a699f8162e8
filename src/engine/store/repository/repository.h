/* repository.h - the encrypted backups of a cluster, at backup_url (docs/internals/formats.md, "Backup repository").
 *
 * Each run for a server adds a *point*, which lists all files of one state. Files are stored in chunks, and a point
 * shares the unchanged ones with its predecessor. All functions block, and return false or NULL with WHY. */
#ifndef ROOST_STORE_REPOSITORY_REPOSITORY_H
#define ROOST_STORE_REPOSITORY_REPOSITORY_H

#include <jansson.h>
#include <stdatomic.h>

#include "arena.h"
#include "backup_set.h"
#include "map.h"
#include "object_store.h"
#include "transfer_queue.h"

#define REPOSITORY_ARCHIVE "archive" /* the folder with the copy of the archive */

struct repository {
	const struct config *config;
	const char *url;
	struct object_store *objects;
	struct keyring *keys;
	const char *site, *id; /* from the label */
	bool has_older_key;    /* the label was not sealed with the newest key when it was read */
	uint64_t uploaded;     /* bytes */
	atomic_bool is_full;   /* a write has failed for lack of space */
	bool is_interrupted;   /* the last download has failed because the store was unavailable */
	size_t lost_chunks;    /* that DOWNLOAD_INTACT has replaced with zeros, in part or completely */
	bool may_delete;       /* the cluster owns it (storage_owner.h); set by the caller */
	struct arena arena;    /* owns all that the functions return */
};

/* Open the repository that C names, for reading. C outlives R. The caller closes R in either case. */
bool repository_open(struct repository *r, const struct config *c, struct fault *why);
/* The same, but it must have the id KNOWN, unless that is "". To write, name the cluster's SITE; a repository is then
 * created if there is none, and none is known. */
bool repository_open_known(struct repository *r, const struct config *c, const char *site, const char *known,
                           struct fault *why);
/* Open it without reading or checking its label. */
bool repository_connect(struct repository *r, const struct config *c, struct fault *why);
bool repository_has_label(struct repository *r);
/* Seal the label with the newest key, unless it has that. Hosts without this key can then open no backup at all. */
bool repository_rekey_label(struct repository *r, struct fault *why);
void repository_close(struct repository *r);
/* Whether PLACE is a URL, or a directory with a repository. */
bool repository_is_at(const char *place);

/* Sorted by name. */
struct repository_listing {
	struct object_info *at;
	size_t count;
};
bool repository_list(struct repository *r, const char *prefix, struct repository_listing *l_r, struct fault *why);
const struct object_info *repository_listed(const struct repository_listing *l, const char *name);
/* Objects are compressed and encrypted. A read appends to TO; its fault is FAULT_TRANSIENT if the store is unavailable.
 */
bool repository_write(struct repository *r, const char *name, struct bytes content, struct fault *why);
bool repository_read(struct repository *r, const char *name, struct buffer *to, struct fault *why);
bool repository_write_json(struct repository *r, const char *name, const json_t *value, struct fault *why);
/* The caller releases the result, or passes it to repository_keep(), which accepts NULL and returns its argument. */
json_t *repository_read_json(struct repository *r, const char *name, struct fault *why);
json_t *repository_keep(struct repository *r, json_t *value);
bool repository_delete(struct repository *r, const char *name, struct fault *why);
/* In any order, and many with each request. */
bool repository_delete_all(struct repository *r, const char *const *names, size_t count, struct fault *why);
/* The NAME of a server or host as it is written in the names of objects. */
const char *repository_name(const char *name, struct arena *a);
/* The id of the newest key, as text. */
const char *repository_key(struct repository *r);

/* ---- repository_points.c ---- */

struct backup_point {
	const char *name, *server;
	uint64_t serial;       /* one more than its predecessor's */
	uint64_t time;         /* it never falls from one point to the next, even if a clock was wrong */
	uint64_t size, stored; /* of its object; STORED is a time by the store's clock */
	bool is_undated;       /* its member did not trust its own clock */
	bool has_archive;      /* its archived mail is in the repository too */
	bool is_incomplete;    /* its run could not secure all mail, or it was damaged later */
	json_t *record;        /* NULL until it is loaded */
};

struct damage_mark {
	const char *name, *server;
	uint64_t first, last; /* the serials of the damaged points */
};

/* Sorted by server and serial. */
struct backup_points {
	struct backup_point *at;
	size_t count;
	struct damage_mark *marks;
	size_t mark_count;
};

/* Those of SERVER, or with NULL all. */
bool repository_points(struct repository *r, const char *server, struct backup_points *all_r, struct fault *why);
bool repository_load(struct repository *r, struct backup_point *p, struct fault *why);
/* The stored size of the files of P, which is loaded. */
uint64_t repository_point_size(const struct backup_point *p);
/* Choose and load the last point of SERVER, or with NULL of each server, up to the time UNTIL (0: any). With REWINDS,
 * earlier points are preferred if a user who has moved would otherwise be lost. NOTES, which may be NULL, gets a line
 * about each such case. An incomplete point causes a warning on standard error. */
bool repository_choose(struct repository *r, const char *server, uint64_t until, bool rewinds, FILE *notes,
                       struct backup_points *chosen_r, struct fault *why);
/* SERVER's point among CHOSEN. */
const struct backup_point *repository_point_of(const struct backup_points *chosen, const char *server,
                                               struct fault *why);

/* ---- repository_upload.c ---- */

/* A stored object that is damaged or unreadable. */
struct repository_finding {
	const char *object;
	const char *mark; /* NULL if no point is marked for it */
	const char *what; /* NULL unless it is new, and earlier points are still damaged */
	struct repository_finding *next;
};

struct repository_run {
	/* Set by the caller. */
	struct repository *repository;
	const struct partition_options *partitions;
	struct archive *archive; /* may be NULL */
	const char *server;      /* in lower case */
	bool is_full;            /* rely on nothing that is stored */
	bool uses_maps;          /* all daemons can restore packs from maps (pack_map.h) */
	bool verifies_all;       /* read all that it relies on, whatever backup_verify_budget allows */
	bool lacks_history;      /* another copy may have older points, so the hold on the archive must stay */
	uint64_t last_serial;    /* the highest that another copy may have; if this one lacks it, the run is full */
	uint64_t cutoff;         /* only points up to this time may count as older than backup_keep_s */

	/* Results. The caller adds `member`, `servers`, `settled` and `arrivals` to the record before the commit. */
	struct backup_point point;
	struct fault damage;     /* some mail could not be copied, unless its kind is FAULT_NONE */
	size_t offline;          /* copies of archived objects that were in an offline storage class */
	struct fault unreadable; /* a stored object could not be read back, unless its kind is FAULT_NONE */
	struct repository_finding *findings;
	uint64_t replaced;  /* damaged objects that are intact again */
	uint64_t kept_from; /* the serial below which the points have expired; 0: none has */

	/* Private. */
	struct backup_point *parent;
	struct repository_listing stored; /* the server's chunks */
	struct backup_points points;      /* the server's, as the commit has last listed them */
	const char *scratch;
	struct transfer_queue uploads;
	uint8_t seed[32]; /* for the keys of new blocks */
	bool has_seed;
};

/* Upload the member's present state. */
bool repository_upload(struct repository_run *run, struct fault *why);
/* After the upload: how many of the server's objects were in an offline storage class, also those of earlier points. */
size_t repository_count_offline(const struct repository_run *run);
/* Store the point. It fails if another run has finished in the meantime. */
bool repository_commit(struct repository_run *run, struct fault *why);
/* After the commit, delete the server's points that are older than backup_keep_s, and all that only they need.
 * With backup_holders, it only sets `kept_from`, and leaves the deletion to repository_expire(). */
bool repository_prune(struct repository_run *run, struct fault *why);
/* For a holder: delete the points of SERVER below the serial KEPT_FROM, except the last two and those after the time
 * CUTOFF, and the older chunks that no point needs. */
bool repository_expire(struct repository *r, const char *server, uint64_t kept_from, uint64_t cutoff,
                       struct fault *why);
/* After a run has failed for lack of space, delete what it has uploaded, and the points that have expired, except the
 * last two. Returns whether another run would have more room. */
bool repository_make_room(struct repository_run *run);
/* After the commit, replace each damaged chunk of which the run has uploaded the same content again. */
void repository_repair(struct repository_run *run);

/* ---- repository_download.c, repository_scratch.c and repository_restore.c. P is loaded. ---- */

/* The partitions of P. */
void repository_cut(const struct backup_point *p, struct backup_cut *cut_r);
enum repository_download {
	DOWNLOAD_ALL,
	DOWNLOAD_INTACT, /* replace damaged parts of packs and segments with zeros, and name them on standard error */
	DOWNLOAD_INDEX,  /* leave out all packs */
};
/* Make a temporary directory a backup for backup_set.h. It is returned, and is deleted with A. If the store becomes
 * unavailable, it stays for the next call with the same server and PURPOSE. */
const char *repository_download_scratch(struct repository *r, const struct backup_point *p,
                                        enum repository_download what, const char *purpose, struct arena *a,
                                        struct fault *why);
/* As backup_set_restore(), or only PARTITION unless that is NULL. It does nothing if the partitions are an unused
 * restore of P already. The `dir` of REQUEST is a download of P, which is used up, or NULL. */
bool repository_restore(struct repository *r, const struct backup_point *p, const struct partition_options *all,
                        const char *partition, const struct restore_request *request, struct fault *why);

#endif
