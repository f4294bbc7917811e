// A folder with an authority and the certificates that it has signed:
//
//   ca.pem     ca-key.pem       the authority; its key stays in this folder
//   web-1.pem  web-1-key.pem    the node "web-1", which needs these two and ca.pem
//
// The folder of a node may lack ca-key.pem; it can be checked as well.

#ifndef QUERN_TOOLS_SECRETS_CERTIFICATE_FOLDER_H_
#define QUERN_TOOLS_SECRETS_CERTIFICATE_FOLDER_H_

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/status.h"
#include "quern/support/x509.h"

namespace quern::tools {

// A certificate in the folder.
struct CertificateEntry {
  std::string name = {};  // of its file, without ".pem"
  std::string uri = {};   // of its owner; empty for the authority
  std::chrono::sys_seconds end = {};
  std::string state = {};                  // "made", "renewed" or "valid"; see `problems` first
  std::vector<std::string> problems = {};  // what is wrong with it
};

class CertificateFolder {
 public:
  struct Options {
    std::chrono::sys_seconds now;
    std::chrono::days lifetime{365};  // of certificates, except for the authority's
    bool force = false;               // replace valid certificates, and their keys
  };

  CertificateFolder(std::string path, Options options);

  // Reads the authority. Makes one if there is none, and renews one that expires soon. The renewed
  // one has the same name and key, so the certificates that it has signed remain valid.
  //   FAILED_PRECONDITION  The authority's key is not in the folder.
  StatusOr<CertificateEntry> EnsureAuthority(std::string_view common_name);

  // Makes the certificate of the owner `uri`, unless it has one that is valid for another 30 days.
  // A renewed certificate keeps its key, so that a single file changes. EnsureAuthority() comes
  // first.
  //   ALREADY_EXISTS  The file belongs to another owner.
  StatusOr<CertificateEntry> Ensure(const std::string& name, const std::string& uri);

  // Returns the certificates in the folder, the authority's first. NOT_FOUND if there is none of an
  // authority.
  StatusOr<std::vector<CertificateEntry>> Check();

 private:
  struct Found;

  std::string PathOf(std::string_view name) const;
  std::string KeyPathOf(std::string_view name) const;
  StatusOr<Found> Find(const std::string& name) const;
  Status ReadAuthority();
  StatusOr<CertificateEntry> Replace(Found* found, const support::CertificateRequest& request);

  const std::string path_;
  const Options options_;
  std::vector<support::Certificate>
      authorities_;  // the first one signs; several while one replaces another
  support::PrivateKey authority_key_;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_SECRETS_CERTIFICATE_FOLDER_H_
