// Looks at the files of deploy/ as their tools do, without any of the servers that these talk to:
//
//	tool chart FOLDER <cases.json >results.json   lints and renders a chart for many sets of values, with Helm's packages
//	tool compose FILE[:FILE…]                     loads compose files
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"path/filepath"

	"github.com/compose-spec/compose-go/v2/cli"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	"helm.sh/helm/v3/pkg/lint"
	"helm.sh/helm/v3/pkg/lint/support"
	"k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
)

type testCase struct {
	Values  map[string]any   `json:"values"`
	Cluster []map[string]any `json:"cluster"` // what `lookup` finds
	Kube    string           `json:"kube"`
}

type result struct {
	Lint  []string          `json:"lint"`  // warnings and errors
	Error string            `json:"error"` // why nothing is rendered
	Files map[string]string `json:"files"`
}

// objects stands for a cluster that has nothing but these.
type objects struct {
	dynamic.NamespaceableResourceInterface
	all  []map[string]any
	kind string
}

func (o objects) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return objects{all: o.all, kind: kind}, true, nil
}

func (o objects) Namespace(string) dynamic.ResourceInterface { return o }

func (o objects) Get(_ context.Context, name string, _ v1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	for _, content := range o.all {
		object := &unstructured.Unstructured{Object: content}
		if object.GetKind() == o.kind && object.GetName() == name {
			return object, nil
		}
	}
	return nil, errors.NewNotFound(schema.GroupResource{Resource: o.kind}, name)
}

func try(folder string, asked testCase) (told result) {
	kube, err := chartutil.ParseKubeVersion(asked.Kube)
	if err != nil {
		return result{Error: err.Error()}
	}
	chart, err := loader.Load(folder)
	if err != nil {
		return result{Error: err.Error()}
	}
	capabilities := chartutil.DefaultCapabilities.Copy()
	capabilities.KubeVersion = *kube
	release := chartutil.ReleaseOptions{Name: "demo", Namespace: "chat", Revision: 1, IsInstall: asked.Cluster == nil, IsUpgrade: asked.Cluster != nil}
	values, err := chartutil.ToRenderValues(chart, asked.Values, release, capabilities)
	if err != nil {
		return result{Error: err.Error()}
	}
	for _, message := range lint.AllWithKubeVersion(folder, asked.Values, release.Namespace, kube).Messages {
		if message.Severity >= support.WarningSev {
			told.Lint = append(told.Lint, message.Error())
		}
	}
	told.Files, err = engine.RenderWithClientProvider(chart, values, objects{all: asked.Cluster})
	if err != nil {
		told.Error = err.Error()
	}
	return told
}

func charts(folder string) error {
	var cases []testCase
	if err := json.NewDecoder(os.Stdin).Decode(&cases); err != nil {
		return err
	}
	results := []result{}
	for _, asked := range cases {
		results = append(results, try(folder, asked))
	}
	return json.NewEncoder(os.Stdout).Encode(results)
}

func compose(files string) error {
	options, err := cli.NewProjectOptions(filepath.SplitList(files), cli.WithOsEnv)
	if err != nil {
		return err
	}
	_, err = options.LoadProject(context.Background())
	return err
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("tool: usage: tool chart|compose PATH")
	}
	if err := map[string]func(string) error{"chart": charts, "compose": compose}[os.Args[1]](os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
