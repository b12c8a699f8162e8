/* demo_view.c - what `roost demo` shows: a page that is redrawn in place, or lines where nobody watches a terminal. */
#include <stdio.h>
#include <unistd.h>

#include "clock.h"
#include "demo_private.h"
#include "terminal.h"

#define PAGE_EVERY_MS 200
#define LINE_EVERY_MS 1000
#define PAGE_UP "\x1b[6A"
#define END "\x1b[K\n" /* also clears what stood there */

void demo_show(struct demo *d, bool is_last)
{
	bool is_terminal = isatty(STDOUT_FILENO);
	const struct demo_counts *n = &d->counts;
	uint64_t now = clock_mono_ms();

	if (!is_last && now < d->shown_ms + (is_terminal ? PAGE_EVERY_MS : LINE_EVERY_MS))
		return;
	demo_count(d);
	if (is_terminal)
		(void)fprintf(terminal_raw(), "%s%s" END "%s" END, d->shown_ms != 0 ? PAGE_UP : "", d->state[0],
		              d->state[1]);
	(void)fprintf(
		terminal_raw(),
		is_terminal
			? "%llu s, masters killed: %zu  %s" END END
			  "connected %zu, disconnected so far %zu, longest pause %.2f s" END
			  "messages acknowledged %zu: found once %zu, lost %zu, twice %zu; commands refused %zu" END
			: "%llu s, masters killed: %zu  %s; connected %zu, disconnected so far %zu, longest pause %.2f s; "
			  "messages acknowledged %zu: found once %zu, lost %zu, twice %zu; commands refused %zu\n",
		(unsigned long long)(now - d->began_ms) / 1000, d->kills, d->event, n->connected, d->disconnected,
		(double)d->pause_ms / 1000, n->acknowledged, n->once, n->lost, n->twice, d->refused);
	(void)fflush(terminal_raw());
	d->shown_ms = now;
}
