/* fe_acme.c - serves the files with which an ACME client proves that it controls a name (HTTP-01, RFC 8555
 * section 8.3).
 *
 * Behind a shared name the CA may reach any frontend. One that lacks the file redirects to the first of `acme_peers`,
 * that one to the second, and so on. The query counts the steps, so the chain always ends. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "chars.h"
#include "fe_web_pages.h"
#include "file.h"
#include "http_url.h"
#include "pool.h"

#define CHALLENGE_PATH "/.well-known/acme-challenge/"
#define MAX_TOKEN_LENGTH 128
#define MAX_CHALLENGE_SIZE 1024

struct challenge {
	const struct config *config;
	struct http_exchange *x; /* NULL: the client has left */
	struct pool_job *job;
	char *path;
	int error; /* an errno, or 0 */
	size_t size;
	uint8_t content[MAX_CHALLENGE_SIZE];
};

static bool is_token(struct bytes text)
{
	return text.n > 0 && text.n <= MAX_TOKEN_LENGTH && chars_are_alnum_or(text, "-_");
}

/* On a pool thread. Only a small regular file is served, and never the target of a link. */
static void read_challenge(void *arg)
{
	struct challenge *c = arg;
	int fd = open(c->path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	struct stat file;

	if (fd < 0 || fstat(fd, &file) != 0)
		c->error = errno == ELOOP ? ENOENT : errno;
	else if (!S_ISREG(file.st_mode) || file.st_size > MAX_CHALLENGE_SIZE)
		c->error = ENOENT;
	else if (file_pread(fd, c->content, (size_t)file.st_size, 0, c->path, NULL))
		c->size = (size_t)file.st_size;
	else
		c->error = EIO;
	file_close(&fd);
}

static void redirect_to_next_peer(const struct config *config, struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);
	struct buffer url = { 0 };
	struct bytes peer;
	uint64_t step;

	if (!bytes_to_u64(http_query_value(r->query, "step"), UINT16_MAX, &step))
		step = 0;
	if (!config_word(config, "acme_peers", (size_t)step, &peer)) {
		http_respond_problem(x, 404, "There is no such challenge.");
		return;
	}
	buffer_addf(&url, "http://%.*s%.*s?step=%u", BYTES_FMT(peer), BYTES_FMT(r->path), (unsigned)step + 1);
	http_add_field(x, "Location", buffer_bytes(&url));
	http_respond(x, 302, NULL, BYTES_NONE);
	buffer_fini(&url);
}

static void answer_challenge(void *arg)
{
	struct challenge *c = arg;

	if (c->x != NULL && c->error == 0)
		http_respond(c->x, 200, "text/plain", bytes_make(c->content, c->size));
	else if (c->x != NULL && c->error == ENOENT)
		redirect_to_next_peer(c->config, c->x);
	else if (c->x != NULL) /* the ACME client shows this text to the operator */
		http_respond_problem(c->x, 500, "The frontend cannot read acme_challenge_dir: %s.", strerror(c->error));
	free(c->path);
	free(c);
}

static void abandon_challenge(void *arg)
{
	struct challenge *c = arg;

	c->x = NULL;
	pool_cancel(c->job);
}

/* All requests count as one user of the pool, so that they cannot take over its threads. */
void fe_web_serve_acme_challenge(struct frontend *fe, struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);
	const struct bytes token = bytes_from(r->path, strlen(CHALLENGE_PATH));
	const char *dir = config_string(fe->config, "acme_challenge_dir");
	struct challenge *c;

	if (!fe_web_require_get(x, "Use GET here."))
		return;
	if (!is_token(token)) {
		http_respond_problem(x, 404, "There is no such challenge.");
	} else if (dir == NULL) {
		redirect_to_next_peer(fe->config, x);
	} else {
		c = must_calloc(1, sizeof(*c));
		c->config = fe->config;
		c->x = x;
		c->path = must_printf("%s" CHALLENGE_PATH "%.*s", dir, BYTES_FMT(token));
		c->job = pool_run(http_loop(x), POOL_READ, BYTES_LIT(CHALLENGE_PATH), read_challenge, answer_challenge,
		                  c);
		http_on_abort(x, abandon_challenge, c);
	}
}
