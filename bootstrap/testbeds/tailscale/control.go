// A control server with a relay for the trip drill, made of the packages with which Tailscale tests itself.
// Its argument is the address at which the machines reach it. Requests below /lab play the admin console.
package main

import (
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strconv"
	"testing"
	"time"

	"tailscale.com/tailcfg"
	"tailscale.com/tstest/integration"
	"tailscale.com/tstest/integration/testcontrol"
	"tailscale.com/types/logger"
)

// The relay expects to run in a test.
type noTest struct{ testing.TB }

func (noTest) Helper()                      {}
func (noTest) Cleanup(func())               {}
func (noTest) Logf(string, ...any)          {}
func (noTest) Fatal(args ...any)            { log.Fatal(args...) }
func (noTest) Fatalf(f string, args ...any) { log.Fatalf(f, args...) }

func main() {
	host := os.Args[1]
	address := host + ":9911"
	server := &testcontrol.Server{
		Logf:             logger.Discard,
		DERPMap:          integration.RunDERPAndSTUN(noTest{}, logger.Discard, host),
		ExplicitBaseURL:  "http://" + address,
		MagicDNSDomain:   "tail1234.ts.net",
		AllNodesSameUser: true,
		AllOnline:        true,
	}
	routes := http.NewServeMux()
	routes.Handle("/", server)
	console := func(name string, change func(node *tailcfg.Node, value string)) {
		routes.HandleFunc("/lab/"+name, func(answer http.ResponseWriter, request *http.Request) {
			for _, node := range server.AllNodes() {
				if node.Hostinfo.Hostname() == request.FormValue("machine") {
					change(node, request.FormValue("value"))
					return
				}
			}
			http.NotFound(answer, request)
		})
	}
	console("key-days", func(node *tailcfg.Node, value string) {
		days, _ := strconv.Atoi(value)
		node.KeyExpiry = time.Now().Add(time.Duration(days)*24*time.Hour + time.Hour)
		server.UpdateNode(node)
	})
	console("route", func(node *tailcfg.Node, value string) {
		server.SetSubnetRoutes(node.Key, []netip.Prefix{netip.MustParsePrefix(value)})
	})
	// The server sends this machine no further changes afterwards.
	console("only-port", func(node *tailcfg.Node, value string) {
		port, _ := strconv.Atoi(value)
		ports := tailcfg.PortRange{First: uint16(port), Last: uint16(port)}
		rule := tailcfg.FilterRule{SrcIPs: []string{"*"}, DstPorts: []tailcfg.NetPortRange{{IP: "*", Ports: ports}}}
		server.AddRawMapResponse(node.Key, &tailcfg.MapResponse{PacketFilter: []tailcfg.FilterRule{rule}})
	})
	// A client that reconnects soon insists on port 443. It accepts any certificate there, because Noise protects the rest.
	secure := httptest.NewUnstartedServer(routes)
	listener, err := net.Listen("tcp", host+":443")
	if err != nil {
		log.Fatal(err)
	}
	secure.Listener = listener
	secure.StartTLS()
	log.Fatal(http.ListenAndServe(address, routes))
}
