// Boost.JSON, in the namespace boost::quern_json. That name lets a program compile or link the library itself. json_tree.cc compiles it.

#ifndef QUERN_HTTP_SRC_JSON_BOOST_JSON_H_
#define QUERN_HTTP_SRC_JSON_BOOST_JSON_H_

#define json quern_json
#include <boost/json.hpp>
#undef json

namespace quern::http {

using JsonArray = boost::quern_json::array;
using JsonObject = boost::quern_json::object;

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_JSON_BOOST_JSON_H_
