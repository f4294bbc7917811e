// The floor of the HTTP port: Beast on one thread, which sends each body back without reading it. The path
// /count returns the number of those bodies. The argument is the port on 127.0.0.1.

#include <cstdint>
#include <exception>
#include <iostream>
#include <memory>
#include <string>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>

namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

// Asio's default executor is polymorphic, and slower.
using Socket = asio::basic_stream_socket<tcp, asio::io_context::executor_type>;
using Acceptor = asio::basic_socket_acceptor<tcp, asio::io_context::executor_type>;

// Its pending operation owns it.
class EchoConnection : public std::enable_shared_from_this<EchoConnection> {
 public:
  EchoConnection(Socket peer, int64_t* echoes) : socket_(std::move(peer)), echoes_(echoes) {
    response_.set(http::field::content_type, "application/json");
  }

  void Read() {
    request_ = {};
    http::async_read(socket_, buffer_, request_,
                     [self = shared_from_this()](const error_code& error, size_t) {
                       if (!error) self->Write();
                     });
  }

 private:
  void Write() {
    if (request_.target() == "/count") {
      response_.body() = std::to_string(*echoes_);
    } else {
      response_.body() = std::move(request_.body());
      ++*echoes_;
    }
    response_.prepare_payload();
    http::async_write(socket_, response_,
                      [self = shared_from_this()](const error_code& error, size_t) {
                        if (!error) self->Read();
                      });
  }

  Socket socket_;
  int64_t* const echoes_;
  boost::beast::flat_buffer buffer_;
  http::request<http::string_body> request_;
  http::response<http::string_body> response_;
};

void Accept(Acceptor& acceptor, int64_t* echoes) {
  acceptor.async_accept([&acceptor, echoes](const error_code& error, Socket peer) {
    if (error) return;
    peer.set_option(tcp::no_delay(true));
    std::make_shared<EchoConnection>(std::move(peer), echoes)->Read();
    Accept(acceptor, echoes);
  });
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) {
    std::cerr << "usage: quern_http_bare_server PORT\n";
    return 2;
  }
  int64_t echoes = 0;
  asio::io_context context(1);
  Acceptor acceptor(
      context.get_executor(),
      tcp::endpoint(asio::ip::address_v4::loopback(), static_cast<uint16_t>(std::stoi(argv[1]))));
  Accept(acceptor, &echoes);
  context.run();
  return 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << "\n";
  return 1;
}
