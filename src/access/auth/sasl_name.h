/* sasl_name.h - what SASL messages with a GS2 header (RFC 5801 section 4) are made of. Pure. */
#ifndef ROOST_AUTH_SASL_NAME_H
#define ROOST_AUTH_SASL_NAME_H

#include "buffer.h"

/* Append the name that TEXT, a saslname, stands for: "=2C" is a comma, "=3D" an equals sign, no other "=" may be there.
 * False: it is none. */
bool sasl_name_decode(struct bytes text, struct buffer *to);

#endif
