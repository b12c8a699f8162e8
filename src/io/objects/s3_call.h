/* s3_call.h - one call of the S3 API, with its retries. Any thread that may block. */
#ifndef ROOST_OBJECTS_S3_CALL_H
#define ROOST_OBJECTS_S3_CALL_H

#include <pthread.h>
#include <stdatomic.h>

#include "http_client.h"
#include "s3_settings.h"
#include "s3_xml.h"

#define S3_IDLE_CLIENTS_MAX 16
#define S3_MIN_BYTES_PER_S 16384

struct s3_bucket {
	char *name;
	char *prefix; /* of all keys: empty, or with a slash at its end */
	char *key_prefix;
	const struct config *config;
	const atomic_bool *is_cancelled;
	_Atomic uint64_t retries;

	const char *patient_url;      /* for reports; NULL: the bucket is not patient */
	atomic_uint attempts_running; /* if it is patient */
	atomic_bool has_responded;
	atomic_bool has_given_up; /* a call has retried in vain, and the server has not recovered since */
	_Atomic uint64_t next_report_us;

	atomic_bool lacks_delete_many, keeps_versions;
	_Atomic uint64_t next_versions_check_ms;

	pthread_mutex_t lock;                          /* guards the rest */
	struct http_client *idle[S3_IDLE_CLIENTS_MAX]; /* each keeps a connection */
	size_t idle_count;
};

enum s3_patience {
	S3_NORMAL,
	S3_LONG,     /* the server needs time */
	S3_OPTIONAL, /* never patient, because the work can continue without it */
	S3_CLEANUP,  /* brief, and also made after the store was cancelled */
};

struct s3_call {
	const char *method;
	const char *name;          /* of an object; NULL: the call is about the bucket */
	const char *query;         /* in canonical form (s3_sign.h); NULL: none */
	const char *header;        /* "Name: value"; NULL: none */
	const char *storage_class; /* NULL: the default */
	struct bytes body;
	const char *root; /* of the XML document that reports success; NULL: none is expected */
	enum s3_patience patience;

	/* Of the last attempt. */
	struct http_response response; /* its status is 0 unless it is complete */
	struct s3_document document;
	struct arena arena;
};

/* False with WHY, which is FAULT_TRANSIENT if the server is unreachable or overloaded. In either case the caller calls
 * s3_call_fini(). */
bool s3_call_run(struct s3_bucket *b, struct s3_call *c, struct fault *why);
void s3_call_fini(struct s3_call *c);
/* A header field of the response; empty if there is none. */
struct bytes s3_call_field(const struct s3_call *c, const char *name);
/* Whether the response reports that the bucket has no space (s3_error.c). */
bool s3_error_is_full(const struct s3_call *c);
/* Explain why an attempt has failed (s3_error.c). Returns false. */
bool s3_error_explain(struct s3_call *c, const struct s3_settings *s, struct fault *why);
/* If the finished call C suggests that the bucket has versions, find out whether it keeps them (s3_versions.c). */
void s3_versions_notice(struct s3_bucket *b, const struct s3_call *c);

#endif
