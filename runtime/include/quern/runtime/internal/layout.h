// A Layout names the fields of a struct, and of all structs within it, with their types. It travels
// with the struct's bytes, so that another version of the program can read them by name
// (docs/internals/stores.md). A value type. Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_LAYOUT_H_
#define QUERN_RUNTIME_INTERNAL_LAYOUT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/internal/schema.h"
#include "quern/runtime/status.h"

namespace quern::internal {

struct Layout {
  // The numbers of both enums are stored.
  enum class Type : uint8_t {
    kBool = 1,
    kSigned = 2,
    kUnsigned = 3,
    kFloat = 4,
    kDouble = 5,
    kText = 6,  // a string or bytes
    kDuration = 7,
    kTimePoint = 8,
    kOwn = 9,  // has a Codec of its own
    kStruct = 10,
    kVariant = 11,
  };
  enum class Count : uint8_t { kOne = 0, kOptional = 1, kMany = 2 };

  // Each is a former name and its new one, which is empty after a removal.
  using Changes = std::set<std::pair<std::string, std::string>>;

  struct Enum {
    bool operator==(const Enum&) const = default;
    // Returns the names of the values from 0 to 127, which JSON shows. It ends with the last name.
    std::vector<std::string> NearNames() const;
    // Returns true if any other value has a name.
    bool HasFarNames() const;

    std::map<int64_t, std::string> names = {};
    Changes changes = {};
  };

  // A field of a struct, or an alternative of a variant. Its number is its index plus 1.
  struct Field {
    bool has_node() const { return type >= Type::kStruct; }

    std::string name =
        {};  // empty in a pair or a tuple; in a variant, that of an enum or a type with a Codec
    Type type = Type::kBool;
    Count count = Count::kOne;
    bool kept = false;  // the writer's struct lacks it: the writer has only carried its value along
    uint32_t node = 0;
    // The fields of one enum share it. Null if no name is known.
    std::shared_ptr<const Enum> enumerators = nullptr;
  };
  struct Node {
    std::string name = {};  // of a struct, without its namespaces
    bool is_variant = false;
    std::vector<Field> fields = {};
    Changes changes = {};
  };

  // `schema` is a kMessage.
  static Layout Of(const Schema& schema);

  // `bytes` are not trusted.
  //   DATA_LOSS  They are malformed, or a newer version of Quern has written them.
  static StatusOr<Layout> Parse(std::string_view bytes);

  // Returns the bytes of the first node and of those that it leads to. Equal layouts of structs have
  // equal bytes.
  std::string Encode() const;

  std::vector<Node> nodes;   // the first is the struct itself
  std::string mistake = {};  // in a declaration of this program; it is not encoded
};

// Returns the name of a field. An alternative of a variant is named after its type.
std::string LabelOf(const Layout& layout, const Layout::Node& node, const Layout::Field& field);

// Returns a text like "a list of integers".
std::string TypeText(const Layout::Field& field);

// Returns the checksum that binds a layout to its value. It is stored, so it must not change.
using LayoutChecksum = uint32_t;
LayoutChecksum ChecksumOfValue(std::string_view value);

// An encoded struct, and the layout that was in front of it. `layout` is empty if there was none, or
// if it belongs to other bytes.
struct DescribedValue {
  std::string_view layout;
  std::string_view value;
};

DescribedValue SplitLayout(std::string_view bytes);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_LAYOUT_H_
