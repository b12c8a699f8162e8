/* object_private.h - what object_store.c shares with the three kinds of stores. */
#ifndef ROOST_OBJECTS_OBJECT_PRIVATE_H
#define ROOST_OBJECTS_OBJECT_PRIVATE_H

#include <stdatomic.h>

#include "object_store.h"

#define OBJECT_NAME_LENGTH_MAX 512

/* Whether NAME follows the rule in object_store.h, or with IS_PREFIX, could begin such a name. */
bool object_name_is_valid(struct bytes name, bool is_prefix);
/* Whether an object of R's size contains R's range. False with R's fault. */
bool object_has_range(struct object_request *r);

#define OBJECT_DELETE_MANY_MAX 1000

/* Try to delete up to OBJECT_DELETE_MANY_MAX objects in a bucket with one call. The result of those that are gone
 * becomes OK. Returns whether there are any. */
bool object_store_delete_many(struct object_store *s, struct object_request *requests, size_t count);
/* Pass on that the store at URL is retrying after WHY, for at most SECONDS more. */
void object_store_note_waiting(const char *url, const struct fault *why, uint64_t seconds);

/* Zero-initialise, and set ROOT. */
struct object_directory {
	const char *root;
	atomic_bool has_existed;
	_Atomic int64_t next_sweep_s;
};

/* R is valid. The caller adds the store's name to a fault. */
enum object_result object_directory_send(struct object_directory *d, struct object_request *r);

struct object_remote;

/* LOCATION is HOST:PORT or HOST:PORT/PREFIX. IS_CANCELLED outlives the store. NULL with WHY. */
struct object_remote *object_remote_open(struct bytes location, const struct config *c, const atomic_bool *is_cancelled,
                                         struct fault *why);
void object_remote_close(struct object_remote **s);
/* Like object_directory_send(). */
enum object_result object_remote_send(struct object_remote *s, struct object_request *r);

struct s3_bucket;

/* LOCATION is BUCKET or BUCKET/PREFIX. C and IS_CANCELLED outlive the bucket. NULL with WHY. */
struct s3_bucket *s3_bucket_open(struct bytes location, const struct config *c, const char *key_prefix,
                                 const atomic_bool *is_cancelled, struct fault *why);
void s3_bucket_close(struct s3_bucket **b);
/* Like object_directory_send(). */
enum object_result s3_bucket_send(struct s3_bucket *b, struct object_request *r);
uint64_t s3_bucket_retries(const struct s3_bucket *b);
void s3_bucket_be_patient(struct s3_bucket *b, const char *url);
uint64_t s3_bucket_patience_s(const struct s3_bucket *b);
bool s3_bucket_keeps_versions(const struct s3_bucket *b);
/* As object_store_delete_many(), but the names are valid. */
void s3_delete_many(struct s3_bucket *b, struct object_request *requests, size_t count);
/* False with R's fault. */
bool s3_multipart_put(struct s3_bucket *b, struct object_request *r);

#endif
