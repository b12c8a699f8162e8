/* standby_list.c - SYNCGET XSTANDBY, page by page. */
#include "standby_list.h"

#include "arena_grow.h"
#include "csync_read.h"
#include "csync_write.h"
#include "names.h"

struct standby_page {
	struct standby_list *list;
	const struct cluster_node *master;
	struct bytes top, last;
};

static void add_standby(struct standby_page *p, const struct csync_value *line)
{
	struct standby_list *l = p->list;
	struct standby s = { .master = p->master,
		             .is_complete = bytes_equal_str(csync_text(csync_at(line, 6)), "complete") };

	p->last = s.name = arena_copy(&l->arena, csync_text(csync_at(line, 2)));
	s.cyrus_name = arena_copy(&l->arena, csync_text(csync_at(line, 3)));
	s.root = arena_copy(&l->arena, csync_text(csync_at(line, 4)));
	if (!bytes_to_u64(csync_text(csync_at(line, 5)), UINT32_MAX, &s.messages) ||
	    (p->top.n > 0 && !names_is_in_tree(s.root, p->top)))
		return;
	l->at = arena_grow(&l->arena, l->at, l->count, &l->cap, sizeof(*l->at));
	l->at[l->count++] = s;
}

static void standby_told(void *arg, struct bytes line)
{
	struct csync_reader r = { .max_bytes = 8 * NAMES_MAX, .reads_answers = true };
	struct cursor in = cursor_of(line), end = cursor_of(BYTES_LIT("\n"));

	if (bytes_starts(line, BYTES_LIT("* XSTANDBY ")) && csync_read(&r, &in) == CSYNC_MORE &&
	    csync_read(&r, &end) == CSYNC_LINE)
		add_standby(arg, &r.line);
	csync_reader_fini(&r);
}

static bool read_standby_pages(struct standby_page *p, struct imap_client *asker, struct bytes prefix,
                               struct fault *why)
{
	bool ok;

	do {
		struct buffer command = { 0 };
		struct csync_writer w = { .out = &command };

		csync_open_map(&w, "SYNCGET XSTANDBY");
		csync_put_text(&w, "PREFIX", prefix);
		csync_put_text(&w, "AFTER", p->last);
		csync_close(&w);
		p->last = BYTES_NONE;
		ok = imap_client_run(asker, buffer_bytes(&command), standby_told, p, why);
		buffer_fini(&command);
	} while (ok && p->last.n > 0);
	return ok;
}

bool standby_list_read(struct standby_list *l, const struct config *config, const struct cluster_node *master,
                       struct bytes top, struct fault *why)
{
	struct standby_page p = { .list = l, .master = master, .top = top };
	struct imap_client *asker = imap_admin_open(config, &master->at, NULL, why);
	bool ok = asker != NULL && read_standby_pages(&p, asker, top, why) &&
	          (top.n == 0 ||
	           read_standby_pages(&p, asker, bytes_of(arena_printf(&l->arena, "DELETED.%.*s", BYTES_FMT(top))),
	                              why));

	imap_client_free(&asker);
	/* A server of an older version has none. */
	return ok || why->code == IMAP_ERROR_UNKNOWN_COMMAND || fault_context(why, "%s", master->server);
}

const struct cluster_node *standby_master(const struct cluster *c, struct bytes server)
{
	const struct cluster_node *master = cluster_master(c, server);

	return master != NULL && (master->at.at[SERVICE_SYNC][0] != '\0' || master->is_up) ? master : NULL;
}
