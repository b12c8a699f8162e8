/* fe_acme.c - serves the files with which an ACME client proves that it controls a name (HTTP-01, RFC 8555
 * section 8.3).
 *
 * Behind a shared name the CA may reach any frontend. One that lacks the file asks all of `acme_peers` for it
 * concurrently, so it does not matter which of them are down. */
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
#include "http_any.h"
#include "http_url.h"
#include "pool.h"

#define CHALLENGE_PATH "/.well-known/acme-challenge/"
#define MAX_TOKEN_LENGTH 128
#define MAX_CHALLENGE_SIZE 1024
#define ACME_PEER_TIMEOUT_MS 3000
/* A request with this step is not passed on. Release 0.4.0 takes it as the end of its chain of redirects. */
#define LAST_ACME_STEP "65535"

struct challenge {
	struct http_exchange *x; /* NULL: the client has left */
	struct pool_job *job;
	char *path, *peer_path;
	struct buffer peers; /* words */
	int error;           /* an errno, or 0 */
	struct buffer content;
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
	else if (file_pread(fd, buffer_reserve(&c->content, MAX_CHALLENGE_SIZE), (size_t)file.st_size, 0, c->path,
	                    NULL))
		c->content.n = (size_t)file.st_size;
	else
		c->error = EIO;
	file_close(&fd);
}

/* On a pool thread. */
static void fetch_challenge(void *arg)
{
	struct challenge *c = arg;

	if (http_get_any(buffer_bytes(&c->peers), c->peer_path, MAX_CHALLENGE_SIZE, ACME_PEER_TIMEOUT_MS, &c->content))
		c->error = 0;
}

static void answer_challenge(void *arg)
{
	struct challenge *c = arg;

	if (c->x != NULL && c->error == 0)
		http_respond(c->x, 200, "text/plain", buffer_bytes(&c->content));
	else if (c->x != NULL && c->error == ENOENT)
		http_respond_problem(c->x, 404, "There is no such challenge.");
	else if (c->x != NULL) /* the ACME client shows this text to the operator */
		http_respond_problem(c->x, 500, "The frontend cannot read acme_challenge_dir: %s.", strerror(c->error));
	buffer_fini(&c->content);
	buffer_fini(&c->peers);
	free(c->peer_path);
	free(c->path);
	free(c);
}

/* Files are read in another pool, so frontends that ask each other cannot block each other. */
static void ask_peers_if_missing(void *arg)
{
	struct challenge *c = arg;

	if (c->x != NULL && c->error == ENOENT && c->peers.n > 0)
		c->job = pool_run(http_loop(c->x), POOL_ARCHIVE, BYTES_LIT(CHALLENGE_PATH), fetch_challenge,
		                  answer_challenge, c);
	else
		answer_challenge(c);
}

static void abandon_challenge(void *arg)
{
	struct challenge *c = arg;

	c->x = NULL;
	pool_cancel(c->job);
}

/* All requests count as one user of the pools, so that they cannot take over their threads. */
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
		return;
	}
	c = must_calloc(1, sizeof(*c));
	c->x = x;
	c->peer_path = must_printf(CHALLENGE_PATH "%.*s?step=" LAST_ACME_STEP, BYTES_FMT(token));
	if (!bytes_equal_str(http_query_value(r->query, "step"), LAST_ACME_STEP))
		buffer_add(&c->peers, config_words(fe->config, "acme_peers"));
	http_on_abort(x, abandon_challenge, c);
	if (dir != NULL) {
		c->path = must_printf("%s" CHALLENGE_PATH "%.*s", dir, BYTES_FMT(token));
		c->job = pool_run(http_loop(x), POOL_READ, BYTES_LIT(CHALLENGE_PATH), read_challenge,
		                  ask_peers_if_missing, c);
	} else {
		c->error = ENOENT;
		ask_peers_if_missing(c);
	}
}
