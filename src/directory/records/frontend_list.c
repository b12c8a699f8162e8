/* frontend_list.c - pairs of name and addresses, in the order in which the frontends first connected. */
#include "frontend_list.h"

bool frontend_list_next(struct cursor *list, struct bytes *name_r, struct bytes *addresses_r)
{
	return cursor_bytes32(list, UINT16_MAX, name_r) && cursor_bytes32(list, UINT16_MAX, addresses_r);
}

static void add_frontend(struct buffer *to, struct bytes name, struct bytes addresses)
{
	buffer_add_bytes32(to, name);
	buffer_add_bytes32(to, addresses);
}

void frontend_list_edit(struct buffer *to, struct bytes list, struct bytes name, const struct bytes *addresses,
                        size_t max)
{
	struct cursor c = cursor_of(list);
	struct bytes other, at;
	size_t count = 0;
	bool is_new = addresses != NULL;

	for (; frontend_list_next(&c, &other, &at); count++)
		is_new = is_new && !bytes_equal(other, name);
	c = cursor_of(list);
	if (is_new && count >= max)
		(void)frontend_list_next(&c, &other, &at);
	while (frontend_list_next(&c, &other, &at)) {
		if (!bytes_equal(other, name))
			add_frontend(to, other, at);
		else if (addresses != NULL)
			add_frontend(to, name, *addresses);
	}
	if (is_new)
		add_frontend(to, name, *addresses);
}
