/* http_compress.c - compresses a small body on the loop, and a large one in steps on the pool, where users take turns.
 * The body is sent unchanged if it does not shrink, or if the memory budget has no room for both forms. */
#include "http_compress.h"

#include <stdlib.h>

#include "alloc.h"
#include "gzip.h"
#include "http_private.h"
#include "http_selection.h"
#include "pool.h"

#define GZIP_MIN_BODY 1024 /* a smaller one fits into one packet */
#define GZIP_MAX_ON_LOOP (32 * 1024)

struct compression {
	struct http_exchange *x; /* NULL: it has ended during the job */
	char *user, *type;
	unsigned status;
	struct buffer plain, packed;
	struct gzip *gzip; /* NULL before the first step */
	bool is_complete;
	struct pool_job *job;
	struct inflight *budget;
	struct inflight_share share;
};

static void compress_step(void *arg)
{
	struct compression *c = arg;

	if (c->gzip == NULL)
		c->gzip = gzip_new(buffer_bytes(&c->plain));
	c->is_complete = gzip_step(c->gzip, &c->packed);
}

static void finish_compression(struct compression *c)
{
	const bool is_packed = c->is_complete && c->packed.n < c->plain.n;

	(void)inflight_set(c->budget, &c->share, 0);
	if (c->x != NULL && is_packed)
		http_add_field(c->x, "Content-Encoding", BYTES_LIT("gzip"));
	if (c->x != NULL)
		http_respond_buffer(c->x, c->status, c->type, is_packed ? &c->packed : &c->plain);
	gzip_free(&c->gzip);
	buffer_fini(&c->plain);
	buffer_fini(&c->packed);
	free(c->user);
	free(c->type);
	free(c);
}

static void continue_compression(void *arg)
{
	struct compression *c = arg;

	if (c->x != NULL && !c->is_complete)
		c->job = pool_run(http_loop(c->x), POOL_COMMAND, bytes_of(c->user), compress_step, continue_compression,
		                  c);
	else
		finish_compression(c);
}

static void abandon_compression(void *arg)
{
	struct compression *c = arg;

	c->x = NULL;
	pool_cancel(c->job);
}

static void start_compression(struct compression *c)
{
	if (c->plain.n <= GZIP_MAX_ON_LOOP) {
		compress_step(c);
	} else if (conn_charge(http_conn(c->x), &c->share, 2 * c->plain.n)) {
		http_on_abort(c->x, abandon_compression, c);
		continue_compression(c);
		return;
	}
	finish_compression(c);
}

/* In these modes a stranger's page can make a browser send requests with its remembered credentials, and measure the
 * responses. */
static bool may_compress_for(struct http_exchange *x)
{
	return http_accepts_gzip(http_field(x, "Accept-Encoding")) &&
	       !bytes_equal_str(http_field(x, "Sec-Fetch-Mode"), "no-cors") &&
	       !bytes_equal_str(http_field(x, "Sec-Fetch-Mode"), "navigate") &&
	       config_switch(x->connection->service->config, "http_compression");
}

/* This does not depend on the body, so that a 304 has the same tag as the 200. */
static void weaken_etag(struct http_exchange *x)
{
	struct bytes rest = buffer_bytes(&x->fields), name, value;
	struct buffer fields = { 0 };

	if (http_fields_get(rest, "ETag", NULL) == 0)
		return;
	while (http_fields_next(&rest, &name, &value)) {
		const bool is_strong = bytes_equal_nocase_str(name, "ETag") && bytes_starts(value, BYTES_LIT("\""));

		buffer_addf(&fields, "%.*s:%s%.*s\n", BYTES_FMT(name), is_strong ? "W/" : "", BYTES_FMT(value));
	}
	buffer_fini(&x->fields);
	x->fields = fields;
}

void http_respond_compressed(struct http_exchange *x, const char *user, unsigned status, const char *type,
                             struct buffer *body)
{
	const bool may_compress = may_compress_for(x);
	struct compression *c;

	http_add_field(x, "Vary", BYTES_LIT("Accept-Encoding"));
	if (may_compress)
		weaken_etag(x);
	if (!may_compress || body->n < GZIP_MIN_BODY) {
		http_respond_buffer(x, status, type, body);
		return;
	}
	c = must_alloc(sizeof(*c));
	*c = (struct compression){ .x = x,
		                   .user = must_strdup(user),
		                   .type = type != NULL ? must_strdup(type) : NULL,
		                   .status = status,
		                   .plain = *body,
		                   .budget = x->connection->service->inflight };
	*body = (struct buffer){ 0 };
	conn_set_user(http_conn(x), user);
	start_compression(c);
}
