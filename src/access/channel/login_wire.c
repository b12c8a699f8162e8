/* login_wire.c - writes and reads the messages between a frontend and its login process. */
#include "login_wire.h"

#include <stdio.h>

#include "conn_relay.h"
#include "cursor.h"

#define WIRE_NUMBERS(m) \
	&(m)->kind, &(m)->id, &(m)->code, &(m)->flags, &(m)->count, &(m)->connection, &(m)->given, &(m)->given_name
#define WIRE_TEXTS(m) \
	&(m)->service, &(m)->peer, &(m)->name, &(m)->user, &(m)->account, &(m)->ticket, &(m)->detail, &(m)->data, \
		&(m)->tls[0], &(m)->tls[1], &(m)->tls[2], &(m)->tls[3]

void login_message_write(const struct login_message *m, struct buffer *to)
{
	const uint64_t *const numbers[] = { WIRE_NUMBERS(m), NULL };
	const struct bytes *const texts[] = { WIRE_TEXTS(m), NULL };
	const size_t start = to->n;

	buffer_add_u32le(to, 0);
	for (size_t i = 0; numbers[i] != NULL; i++)
		buffer_add_varint(to, *numbers[i]);
	for (size_t i = 0; texts[i] != NULL; i++) {
		buffer_add_varint(to, texts[i]->n);
		buffer_add(to, *texts[i]);
	}
	if (m->position != 0)
		buffer_add_varint(to, m->position);
	buffer_set_u32le(to, start, (uint32_t)(to->n - start));
}

size_t login_message_size(struct bytes in)
{
	struct cursor c = cursor_of(in);
	uint32_t size;

	return cursor_u32le(&c, &size) ? size : sizeof(size);
}

bool login_message_read(struct bytes in, struct login_message *m_r)
{
	uint64_t *const numbers[] = { WIRE_NUMBERS(m_r), NULL };
	struct bytes *const texts[] = { WIRE_TEXTS(m_r), NULL };
	const size_t size = login_message_size(in);
	struct cursor c = cursor_of(bytes_from(bytes_sub(in, 0, size), sizeof(uint32_t)));
	bool ok = in.n >= size;
	uint64_t length;

	for (size_t i = 0; ok && numbers[i] != NULL; i++)
		ok = cursor_varint(&c, numbers[i]);
	for (size_t i = 0; ok && texts[i] != NULL; i++)
		ok = cursor_varint(&c, &length) && cursor_bytes(&c, length, texts[i]);
	if (!ok || !cursor_varint(&c, &m_r->position))
		m_r->position = 0;
	return ok;
}

void login_message_set_client(struct login_message *m, const struct conn_client *client)
{
	m->peer = bytes_of(client->peer);
	m->flags |= (client->is_tls ? WIRE_IS_TLS : 0u) | (client->is_loopback ? WIRE_IS_LOOPBACK : 0u) |
	            (client->is_proxied ? WIRE_IS_PROXIED : 0u);
}

struct conn_client login_message_client(const struct login_message *m)
{
	struct conn_client client = { .is_tls = (m->flags & WIRE_IS_TLS) != 0,
		                      .is_loopback = (m->flags & WIRE_IS_LOOPBACK) != 0,
		                      .is_proxied = (m->flags & WIRE_IS_PROXIED) != 0 };

	(void)snprintf(client.peer, sizeof(client.peer), "%.*s", BYTES_FMT(m->peer));
	return client;
}
