/* object_store.h - named, immutable objects in an S3 bucket or in a directory.
 *
 * The calls block, so they are for tools and worker threads. Any number of threads may share a store. A name is a
 * relative path of letters, digits, '-', '_' and '.', whose components do not begin with a dot. Failures that may pass
 * are retried a few times, or for minutes in a patient store. A fault names the store and the cause, and never a
 * secret. */
#ifndef ROOST_OBJECTS_OBJECT_STORE_H
#define ROOST_OBJECTS_OBJECT_STORE_H

#include "buffer.h"
#include "config.h"

#define OBJECT_SIZE_MAX (2ull << 30)

enum object_result {
	OBJECT_OK,
	OBJECT_MISSING, /* the store is available, and has no such object or range. A missing bucket is FAILED */
	OBJECT_FAILED,  /* a PUT or DELETE may still take effect, even later */
};

enum object_method {
	OBJECT_GET,
	OBJECT_HEAD,
	OBJECT_PUT,    /* atomic, and durable when it returns */
	OBJECT_DELETE, /* OK also if the object does not exist */
	OBJECT_LIST,
	OBJECT_METHODS,
};

struct object_info {
	const char *name; /* complete, as for a GET */
	uint64_t size;
	int64_t modified; /* seconds since 1970, by the store's clock */
	bool is_offline;  /* it is in a storage class that cannot be read, such as Glacier */
};

/* All pointers are borrowed until the call returns. */
struct object_request {
	enum object_method method;
	const char *name; /* LIST: a prefix of names, which may be empty or end within a component */

	uint64_t offset, length;   /* GET: exactly this range; a LENGTH of 0 means the complete object */
	struct buffer *to;         /* GET: the bytes are appended. It is unchanged after a failure */
	struct bytes content;      /* PUT */
	bool keeps_existing;       /* PUT: do nothing if the object exists. Some S3 servers ignore this */
	const char *storage_class; /* PUT to a bucket; NULL: the bucket's default */
	bool lists_foreign;        /* LIST: also files with invalid names, which may contain control characters */
	void (*on_object)(void *arg, const struct object_info *info); /* LIST: once for each, in any order */
	void *arg;

	/* Results. */
	enum object_result result;
	uint64_t size;    /* HEAD and GET: of the complete object */
	bool is_full;     /* PUT: it has failed for lack of space */
	bool is_offline;  /* HEAD: as in a listing */
	struct fault why; /* unless OK */
};

struct object_store;

/* URL is s3://BUCKET, s3://BUCKET/PREFIX or an absolute path. The keys s3_* of C are read for each request, so a reload
 * replaces the credentials. If KEY_PREFIX is not empty, keys that are set with that prefix take precedence. C outlives
 * the store. Nothing is contacted yet, and a directory is created by the first PUT. NULL with WHY: a setting is wrong.
 */
struct object_store *object_store_open(const char *url, const struct config *c, const char *key_prefix,
                                       struct fault *why);
/* Sets *S to NULL; NULL is allowed. No request is running. */
void object_store_close(struct object_store **s);
/* Make the running requests and all later ones fail soon. */
void object_store_cancel(struct object_store *s);
/* For work that takes long, and that no mail client waits for: retry a request for s3_retry_s. A server that has never
 * responded gets only a few seconds, because its address may be wrong. Call it before the first request. */
void object_store_be_patient(struct object_store *s);
/* The longest time for which S retries beyond s3_timeout_s; 0 unless it is a patient bucket. */
uint64_t object_store_patience_s(const struct object_store *s);
/* A patient store reports that it is waiting, about once a minute. By default it prints a warning on standard error.
 * This replaces that for the process. REPORT is called on any thread. */
void object_store_report_waiting(void (*report)(const struct fault *what));
const char *object_store_url(const struct object_store *s);
bool object_store_is_bucket(const struct object_store *s);

/* Returns R's result. */
enum object_result object_store_send(struct object_store *s, struct object_request *r);
/* The same for COUNT requests, several of them concurrently and in any order. Each GET needs its own buffer, and
 * the callbacks of different listings may run concurrently. If all are deletions, one call carries up to 1,000. Once
 * the server is unavailable, the rest fail without being sent. Returns whether all are OK. */
bool object_store_send_all(struct object_store *s, struct object_request *requests, size_t count);

/* True with WHY: the latest read, the latest PUT or a DELETE after it has FAILED. */
bool object_store_is_failing(struct object_store *s, struct fault *why);
/* Whether the bucket is known to keep old versions of deleted objects, without a rule that expires them. It learns that
 * from writes, deletions and complete reads. This does not block. */
bool object_store_keeps_versions(const struct object_store *s);
/* Append the metrics roost_archive_* of requests, errors, bytes and latency. */
void object_store_metrics(struct object_store *s, struct buffer *to);

#endif
