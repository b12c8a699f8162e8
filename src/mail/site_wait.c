/* site_wait.c - such waits are rare and short, so they poll, with pauses that grow. */
#include "site_wait.h"

#include "mail_call.h"

#define SITE_WAIT_MS 3000
#define SITE_WAIT_MAX_PAUSE_MS 25

struct site_wait {
	struct mail_call call;
	site_wait_fn *is_over;
	struct bytes name;
	struct timer *timer;
	uint64_t began_ms;
};

static void check_site_wait(void *arg)
{
	struct site_wait *w = arg;
	struct loop *loop = w->call.loop;
	const uint64_t waited_ms = loop_now_ms(loop) - w->began_ms, pause_ms = 1 + waited_ms / 8;

	if (mail_call_is_wanted(&w->call) && !w->is_over(&w->call.user, w->name)) {
		if (waited_ms < SITE_WAIT_MS) {
			timer_start(w->timer, pause_ms < SITE_WAIT_MAX_PAUSE_MS ? pause_ms : SITE_WAIT_MAX_PAUSE_MS, 0);
			return;
		}
		(void)mail_unavailable(&w->call.result.error, CAUSE_DIRECTORY,
		                       "this server has not received the site's entries yet");
	}
	timer_free(&w->timer);
	mail_call_end(&w->call);
	loop_release(loop);
}

void site_wait(const struct mail_user *u, site_wait_fn *is_over, struct bytes name, mail_done_fn *done)
{
	struct site_wait *w = mail_call_new(sizeof(*w), u, done);

	w->is_over = is_over;
	w->name = arena_copy(&w->call.arena, name);
	w->timer = timer_new(w->call.loop, check_site_wait, w);
	w->began_ms = loop_now_ms(w->call.loop);
	loop_hold(w->call.loop);
	check_site_wait(w);
}
