/* node_line.c - XSERVE, XJOIN and XFRONTEND, written and read. */
#include "node_line.h"

/* Frontends have no SERVICE_SYNC. */
static const enum service level1[NODE_ADDRESSES_MAX] = { SERVICE_IMAP, SERVICE_LMTP, SERVICE_SYNC, SERVICE_ADMIN };

size_t node_addresses(const struct services *at, bool is_member, struct bytes addresses_r[NODE_ADDRESSES_MAX])
{
	size_t count = 0;

	for (size_t i = 0; i < NODE_ADDRESSES_MAX; i++) {
		if (is_member || level1[i] != SERVICE_SYNC)
			addresses_r[count++] = bytes_of(at->at[level1[i]]);
	}
	return count;
}

bool node_set_addresses(struct services *at_r, bool is_member, const struct bytes *addresses, struct bytes pop3)
{
	struct services at = { 0 };
	bool ok = services_set(&at, SERVICE_POP3, pop3);

	for (size_t i = 0; i < NODE_ADDRESSES_MAX; i++) {
		if (is_member || level1[i] != SERVICE_SYNC)
			ok = services_set(&at, level1[i], *addresses++) && ok;
	}
	if (ok)
		*at_r = at;
	return ok;
}

const char *node_line_command(const struct node_line *n, unsigned level, struct buffer *text,
                              struct bytes args_r[NODE_LINE_ARGS_MAX], size_t *count_r)
{
	bool is_member = n->server.n > 0;
	size_t count = 0;

	if (is_member || level > 1)
		args_r[count++] = n->server;
	args_r[count++] = n->name;
	if (level > 1) {
		services_write(text, &n->at);
		args_r[count++] = buffer_bytes(text);
	} else {
		count += node_addresses(&n->at, is_member, args_r + count);
	}
	if (is_member || level > 1) {
		args_r[count++] = n->epoch;
		args_r[count++] = n->master;
		args_r[count++] = n->in_sync;
	}
	/* A mupdate server of level 1 may know no POP3, and takes no argument for it then. */
	if (level > 1)
		args_r[count++] = n->options;
	else if (n->at.at[SERVICE_POP3][0] != '\0')
		args_r[count++] = bytes_of(n->at.at[SERVICE_POP3]);
	*count_r = count;
	return level > 1 ? "XSERVE" : is_member ? "XJOIN" : "XFRONTEND";
}

static void write_line(struct buffer *to, const char *word, const struct bytes *args, size_t count)
{
	buffer_add_str(to, "* ");
	buffer_add_str(to, word);
	for (size_t i = 0; i < count; i++)
		mupdate_add_string(to, args[i]);
	buffer_add_str(to, "\r\n");
}

void node_line_write(struct buffer *to, const struct node_line *n, unsigned level)
{
	struct bytes up = n->is_up ? BYTES_LIT("up") : BYTES_LIT("down"), args[NODE_LINE_ARGS_MAX];
	bool is_member = n->server.n > 0;
	size_t count = 0;

	if (level > 1) {
		struct buffer text = { 0 };

		services_write(&text, &n->at);
		write_line(to, "XSERVE", (struct bytes[]){ n->server, n->name, buffer_bytes(&text), up }, 4);
		buffer_fini(&text);
		return;
	}
	if (is_member)
		args[count++] = n->server;
	args[count++] = n->name;
	count += node_addresses(&n->at, is_member, args + count);
	args[count++] = up;
	write_line(to, is_member ? "XMEMBER" : "XFRONTEND", args, count);
	/* A line of its own, so that clients that know nothing of it take the one before it as ever. */
	if (n->at.at[SERVICE_POP3][0] != '\0')
		write_line(to, "XPOP3", (struct bytes[]){ n->server, n->name, bytes_of(n->at.at[SERVICE_POP3]) }, 3);
}

static bool read_serve(const struct mupdate_line *line, bool is_told, struct node_line *n)
{
	const struct bytes *a = line->args;

	if (line->count != (is_told ? 4 : 7) || !services_parse(a[2], &n->at))
		return false;
	n->server = a[0];
	n->name = a[1];
	if (is_told) {
		n->is_up = bytes_equal_str(a[3], "up");
		return true;
	}
	n->epoch = a[3];
	n->master = a[4];
	n->in_sync = a[5];
	n->options = a[6];
	return true;
}

static bool read_level1(const struct mupdate_line *line, bool is_member, bool is_told, struct node_line *n)
{
	const struct bytes *a = line->args, *end = a + line->count;
	size_t names = is_member ? 2 : 1, addresses = is_member ? 4 : 3, more = is_told ? 1 : is_member ? 3 : 0;
	size_t least = names + addresses + more;

	if (line->count != least && (is_told || line->count != least + 1))
		return false;
	if (is_member)
		n->server = *a++;
	n->name = *a++;
	if (!node_set_addresses(&n->at, is_member, a, line->count > least ? end[-1] : BYTES_NONE))
		return false;
	a += addresses;
	if (is_told) {
		n->is_up = bytes_equal_str(*a, "up");
	} else if (is_member) {
		n->epoch = a[0];
		n->master = a[1];
		n->in_sync = a[2];
	}
	return true;
}

bool node_line_read(const struct mupdate_line *line, struct node_line *n_r)
{
	bool is_told = bytes_equal_str(line->tag, "*");
	bool is_member = bytes_equal_str(line->word, is_told ? "XMEMBER" : "XJOIN");
	struct node_line n = { .is_up = false };
	bool ok = false;

	if (bytes_equal_str(line->word, "XSERVE"))
		ok = read_serve(line, is_told, &n);
	else if (is_member || bytes_equal_str(line->word, "XFRONTEND"))
		ok = read_level1(line, is_member, is_told, &n);
	if (ok)
		*n_r = n;
	return ok;
}

bool node_shows(const struct services *at, bool is_member, enum service service)
{
	if (at->at[service][0] != '\0' || service == SERVICE_POP3)
		return true;
	for (size_t i = 0; i < NODE_ADDRESSES_MAX; i++) {
		if (level1[i] == service)
			return is_member || service != SERVICE_SYNC;
	}
	return false;
}
