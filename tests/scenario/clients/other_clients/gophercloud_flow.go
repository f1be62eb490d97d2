// Gophercloud's view of the images: usage: gophercloud_flow FILE PROJECT. Each line printed is {"what", "good", "detail"}.
package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"time"

	"github.com/gophercloud/gophercloud"
	"github.com/gophercloud/gophercloud/openstack"
	"github.com/gophercloud/gophercloud/openstack/imageservice/v2/imagedata"
	"github.com/gophercloud/gophercloud/openstack/imageservice/v2/imageimport"
	"github.com/gophercloud/gophercloud/openstack/imageservice/v2/images"
	"github.com/gophercloud/gophercloud/openstack/imageservice/v2/members"
)

func say(what string, good bool, detail string) {
	json.NewEncoder(os.Stdout).Encode(map[string]interface{}{"what": what, "good": good, "detail": detail})
}

func equal(what string, got, expected interface{}) {
	say(what, reflect.DeepEqual(got, expected), fmt.Sprintf("%v, expected %v", got, expected))
}

// must ends the program when a call failed, and says which.
func must(what string, err error) {
	if err != nil {
		say(what, false, err.Error())
		os.Exit(1)
	}
}

func service() *gophercloud.ServiceClient {
	options, err := openstack.AuthOptionsFromEnv()
	must("AuthOptionsFromEnv", err)
	provider, err := openstack.NewClient(options.IdentityEndpoint)
	must("NewClient", err)
	pem, err := os.ReadFile(os.Getenv("OS_CACERT"))
	must("OS_CACERT", err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	provider.HTTPClient = http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
	must("Authenticate", openstack.Authenticate(provider, options))
	client, err := openstack.NewImageServiceV2(provider, gophercloud.EndpointOpts{Region: os.Getenv("OS_REGION_NAME")})
	must("NewImageServiceV2", err)
	return client
}

func data(client *gophercloud.ServiceClient, id string, content []byte) {
	must("Upload", imagedata.Upload(client, id, bytes.NewReader(content)).ExtractErr())
	image, err := images.Get(client, id).Extract()
	must("Get", err)
	equal("Upload and Get", []interface{}{image.Status, image.SizeBytes}, []interface{}{images.ImageStatusActive, int64(len(content))})
	body, err := imagedata.Download(client, id).Extract()
	must("Download", err)
	got, err := io.ReadAll(body)
	must("Download", err)
	say("Download", bytes.Equal(got, content), "")
}

func changes(client *gophercloud.ServiceClient, id, project string) {
	image, err := images.Update(client, id, images.UpdateOpts{
		images.ReplaceImageName{NewName: "from gophercloud"},
		images.ReplaceImageTags{NewTags: []string{"two"}},
		images.UpdateVisibility{Visibility: images.ImageVisibilityShared},
		images.UpdateImageProperty{Op: images.AddOp, Name: "hw_disk_bus", Value: "scsi"},
		images.ReplaceImageMinDisk{NewMinDisk: 3},
	}).Extract()
	must("Update", err)
	equal("Update", []interface{}{image.Name, image.Tags, image.Properties["hw_disk_bus"], image.MinDiskGigabytes},
		[]interface{}{"from gophercloud", []string{"two"}, "scsi", 3})
	_, err = members.Create(client, id, project).Extract()
	must("members.Create", err)
	pages, err := members.List(client, id).AllPages()
	must("members.List", err)
	found, err := members.ExtractMembers(pages)
	must("ExtractMembers", err)
	equal("members", []interface{}{len(found), found[0].MemberID, found[0].Status}, []interface{}{1, project, "pending"})
	must("members.Delete", members.Delete(client, id, project).ExtractErr())
}

func imports(client *gophercloud.ServiceClient, content []byte) {
	image, err := images.Create(client, images.CreateOpts{Name: "staged", DiskFormat: "raw", ContainerFormat: "bare"}).Extract()
	must("Create", err)
	must("Stage", imagedata.Stage(client, image.ID, bytes.NewReader(content)).ExtractErr())
	method := imageimport.CreateOpts{Name: imageimport.GlanceDirectMethod}
	must("imageimport.Create", imageimport.Create(client, image.ID, method).ExtractErr())
	for tries := 0; image.Status != images.ImageStatusActive && tries < 100; tries++ {
		time.Sleep(100 * time.Millisecond)
		image, err = images.Get(client, image.ID).Extract()
		must("Get", err)
	}
	equal("imageimport", []interface{}{image.Status, image.SizeBytes}, []interface{}{images.ImageStatusActive, int64(len(content))})
}

func main() {
	content, err := os.ReadFile(os.Args[1])
	must("FILE", err)
	client := service()
	private, protected := images.ImageVisibilityPrivate, false
	image, err := images.Create(client, images.CreateOpts{Name: "gopher", Visibility: &private, Protected: &protected,
		Tags: []string{"one"}, DiskFormat: "raw", ContainerFormat: "bare", Properties: map[string]string{"architecture": "x86_64"}}).Extract()
	must("Create", err)
	data(client, image.ID, content)
	changes(client, image.ID, os.Args[2])
	imports(client, content)
	pages, err := images.List(client, images.ListOpts{Limit: 1, Sort: "created_at:desc"}).AllPages()
	must("List", err)
	all, err := images.ExtractImages(pages)
	must("ExtractImages", err)
	equal("List in pages of one", len(all), 2)
	must("Delete", images.Delete(client, image.ID).ExtractErr())
	_, err = images.Get(client, image.ID).Extract()
	_, gone := err.(gophercloud.ErrDefault404)
	say("Get after Delete", gone, fmt.Sprint(err))
}
