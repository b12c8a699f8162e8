/* fe_jmap_api.c - the API resource: a request in the body of a POST (RFC 8620 section 3.1). */
#include <stdlib.h>

#include "alloc.h"
#include "fe_jmap.h"
#include "http_compress.h"
#include "jmap_request.h"

/* An HTTP/1.1 client that has left looks like one that has only ended its direction, so it gets so much time. */
#define JMAP_POST_WATCH_MS 1000

struct jmap_post {
	struct http_exchange *x;
	struct fe_caller user;
	size_t bytes_at_login;           /* of the body */
	struct fe_jmap_request *request; /* NULL while the body arrives */
	struct timer *watch;
};

static void abort_jmap_post(void *arg)
{
	struct jmap_post *p = arg;

	fe_jmap_run_cancel(&p->request);
	timer_free(&p->watch);
	free(p);
}

static void watch_jmap_client(void *arg)
{
	struct http_exchange *x = ((struct jmap_post *)arg)->x;

	if (!conn_is_hung_up(http_conn(x), true))
		return;
	abort_jmap_post(arg);
	http_respond_problem(x, 400, "The request was cancelled, because the client has ended the connection.");
}

static void answer_jmap_post(void *arg, unsigned status, struct buffer *body)
{
	struct jmap_post *p = arg;

	http_respond_compressed(p->x, p->user.name, status,
	                        status == 200 ? "application/json" : "application/problem+json", body);
	timer_free(&p->watch);
	free(p);
}

static void run_jmap_post(struct http_exchange *x, const struct identity *unused, void *arg)
{
	struct jmap_post *p = arg;

	p->watch = timer_new(http_loop(x), watch_jmap_client, p);
	timer_start(p->watch, JMAP_POST_WATCH_MS, JMAP_POST_WATCH_MS);
	p->request = fe_jmap_run(&p->user, http_request_of(x)->body, answer_jmap_post, p);
}

/* A client can take hours to send its calls, so the credentials are checked again if they were checked before that. */
static void check_jmap_post(struct http_exchange *x, bool is_complete, void *arg)
{
	const struct bytes type = http_field(x, "Content-Type");
	struct jmap_post *p = arg;
	struct buffer problem = { 0 };

	if (!is_complete)
		jmap_problem_write_too_large(&problem);
	else if (!bytes_equal_nocase_str(bytes_trim(bytes_sub(type, 0, bytes_find(type, ';'))), "application/json"))
		jmap_problem_write(&problem, 400, "notJSON", NULL, "The Content-Type must be application/json.");
	if (problem.n > 0)
		answer_jmap_post(p, 400, &problem);
	else if (http_request_of(x)->body.n > p->bytes_at_login)
		http_login_for_mail(x, HTTP_JMAP, run_jmap_post, p);
	else
		run_jmap_post(x, NULL, p);
	buffer_fini(&problem);
}

static void read_jmap_post(struct http_exchange *x, const struct fe_caller *user)
{
	struct jmap_post *p = must_alloc(sizeof(*p));

	*p = (struct jmap_post){ .x = x, .user = *user, .bytes_at_login = http_request_of(x)->body.n };
	http_on_abort(x, abort_jmap_post, p);
	http_read_body(x, user->name, JMAP_MAX_REQUEST_BYTES, check_jmap_post, p);
}

void fe_jmap_serve_api(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate(fe, x, "POST", read_jmap_post);
}
